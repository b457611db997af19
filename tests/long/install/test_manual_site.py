"""The manual's website in Chromium. Build it first, with scripts/site."""

import functools
import html
import http.server
import re
import threading
from urllib.parse import unquote, urljoin, urlsplit

import pytest
from browser import DESKTOP, PHONE

import harness

SITE = harness.SOURCE / "build/site/html"


@pytest.fixture(scope="module")
def pages():
    found = {f"/{file.relative_to(SITE)}": file.read_text() for file in SITE.rglob("*.html")}
    assert found, "the site is missing: run scripts/site"
    return found


@pytest.fixture(scope="module")
def site(pages):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=SITE)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://localhost:{server.server_port}"
        server.shutdown()


def test_every_link_leads_to_its_section(pages):
    def resolves(url):
        path = re.sub("/$", "/index.html", url.path)
        return path in pages and (not url.fragment or f'id="{unquote(url.fragment)}"' in pages[path])

    links = {
        (name, html.unescape(link)) for name in pages for link in re.findall(r'<a [^>]*href="([^":]*)"', pages[name])
    }
    assert [(name, link) for name, link in sorted(links) if not resolves(urlsplit(urljoin(name, link)))] == []


def test_every_guide_and_man_page_is_on_the_site(pages):
    docs = harness.SOURCE / "docs"
    wanted = [f"/{file.relative_to(docs).with_suffix('.html')}" for file in docs.glob("*/*.md")]
    assert [name for name in wanted if f'href="{name}"' not in pages["/index.html"]] == []
    assert [file.name for file in harness.SOURCE.glob("man/*.[1-8]") if f"/man/{file.name}.html" not in pages] == []


def test_an_option_of_a_man_page_is_separate_from_its_argument(pages):
    assert "--env WHAT" in re.sub("<[^>]*>", "", pages["/man/divvy-change.1.html"])


def test_no_bold_text_keeps_its_asterisks(pages):
    """Markdown does not end bold text between a punctuation mark and a letter, which is common in Chinese."""
    prose = {name: re.sub(r"(?s)<(code|var)\b.*?</\1>", "", pages[name]) for name in pages}
    assert [name for name in prose if "**" in prose[name]] == []


@pytest.mark.parametrize("name", ["/README.zh-CN.html", "/zh-CN/user-guide.html"])
def test_the_menus_have_the_language_of_the_page(pages, name):
    for english, chinese in ("On this page", "本页目录"), ("Search", "搜索"), ("Administration", "管理（英文）"):
        assert f">{chinese}<" in pages[name] and f">{english}<" not in pages[name]
        assert f">{english}<" in pages["/user/jobs.html"] and chinese not in pages["/user/jobs.html"]


def test_no_page_embeds_a_file_of_another_host(pages):
    assert [name for name in pages if re.search(r'<(?!a )\w+ [^>]*(src|href)="(\w+:)?//', pages[name])] == []


@pytest.mark.parametrize("size", [DESKTOP, PHONE], ids=["desktop", "phone"])
@pytest.mark.parametrize("name", ["index", "user/jobs", "man/divvy-submit.1", "zh-CN/user-guide"])
def test_a_page_fits_the_screen(page, site, name, size):
    page.emulate(size)
    page.open(f"{site}/{name}.html")
    page.screenshot(f"site-{name.replace('/', '-')}-{size[0]}")
    assert page.js("return document.documentElement.scrollWidth - innerWidth") <= 0


@pytest.mark.parametrize(
    "question, answer",
    [
        ("How long may my job run?", "user/overtime"),
        ("What does --gpu-mem give me?", "user/shared-gpus"),
        ("Where is my output?", "user/jobs"),
        ("How do I limit a user to two GPUs?", "admin/quotas"),
        ("Who used the GPUs last month?", "admin/quotas"),
        ("job pending", "user/why"),
        ("exit code 137", "user/why"),
        ("Is there a way to use my virtualenv?", "user/job-environment"),
        ("怎么取消作业", "zh-CN/user-guide"),
    ],
)
def test_the_search_answers_a_question(page, site, question, answer):
    def search_is_open():
        page.js("document.querySelector('#local-search button').click()")
        return page.element("#localsearch-input")

    def first_results():
        return page.js("return [...document.querySelectorAll('a.result')].slice(0, 3).map(link => link.pathname)")

    page.open(site)
    field = harness.until(search_is_open, "the search opens")
    page.js("arguments[0].value = arguments[1]; arguments[0].dispatchEvent(new Event('input'))", field, question)
    assert f"/{answer}.html" in harness.until(first_results, "the search has results")
    loaded = page.js("return performance.getEntriesByType('resource').map(entry => entry.name)")
    assert [url for url in loaded if not url.startswith((site, "data:"))] == []

"""divvy-notify tells the administrator of faults: the guide's lines, against mocks of the chat services."""
import http.server
import json
import re
import shutil
import threading

import pytest

import harness
from harness import until

GUIDE = (harness.SOURCE / "docs/admin/operations.md").read_text()
BODIES = dict(re.findall(r"^\| (\w+) \| `(body = .*)` \|$", GUIDE, re.M))


def text_in(chat, body):
    """As each service documents its text message. A KeyError is a malformed one."""
    if chat == "Feishu":
        return {"text": body["content"]["text"]}[body["msg_type"]]
    if chat in ("WeCom", "DingTalk"):
        return {"text": body["text"]["content"]}[body["msgtype"]]
    return body["text"]


ANSWERS = {
    "Slack": ((200, "ok"), (400, "no_text")),
    "Feishu": ((200, '{"StatusCode":0,"code":0,"msg":"success"}'), (200, '{"code":19002,"msg":"params error"}')),
    "WeCom": ((200, '{"errcode":0,"errmsg":"ok"}'), (200, '{"errcode":40008,"errmsg":"invalid message type"}')),
    "DingTalk": ((200, '{"errcode":0,"errmsg":"ok"}'), (200, '{"errcode":300001,"errmsg":"param error"}')),
}


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        chat = self.path.split("?")[0][1:]
        accepted, refused = ANSWERS[chat]
        try:
            body = self.rfile.read(int(self.headers["Content-Length"])).decode()
            if self.server.outages:
                self.fail(self.server.outages.pop())
                return
            self.server.messages.append(text_in(chat, json.loads(body)))
            status, answer = accepted
        except (KeyError, TypeError, ValueError):
            status, answer = refused
        self.send_response(status)
        self.end_headers()
        self.wfile.write(answer.encode())

    def fail(self, status):
        """With None, the connection closes without a response. With 200, the body has Feishu's code for its rate limit."""
        if status == 200:
            self.send_response(status)
            self.end_headers()
            self.wfile.write(b'{"code": 11232}')
        elif status:
            self.send_error(status)

    def log_message(self, *_):
        pass


class Site:
    def __init__(self, box, server):
        self.box, self.messages, self.port = box, server.messages, server.server_port
        self.outages = server.outages
        self.hook = shutil.copy(harness.PROGRAMS / "divvy-notify", box.folder / "divvy-notify")
        self.hook.chmod(0o755)
        self.file = box.divvy.root / "etc/divvy/notify.conf"
        for folder in "etc/divvy", "run/divvy":
            (box.divvy.root / folder).mkdir(0o755, parents=True, exist_ok=True)
        (box.folder / "bin").mkdir()
        (box.folder / "bin/sleep").symlink_to(shutil.which("true"))  # run() retries without pauses
        self.use("Slack")

    def use(self, chat, body=None):
        self.file.write_text(f"webhook = http://127.0.0.1:{self.port}/{chat}?key=a&b\n{body or BODIES[chat]}\n")

    def run(self, *words, **event):
        env = {"PATH": f"{self.box.folder}/bin:/usr/bin:/bin", "DIVVY_ROOT": str(self.box.divvy.root)}
        env.update({f"DIVVY_{name.upper()}": value for name, value in event.items()})
        return harness.run(self.hook, *words, env=env, check=False)


@pytest.fixture
def site(box):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Webhook) as server:
        server.messages, server.outages = [], []
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        box.machine.up("a100-80gb:2")
        box.divvy.configure("")
        yield Site(box, server)
        server.shutdown()


@pytest.mark.parametrize("chat", ANSWERS)
def test_the_guides_line_delivers_a_test_message_and_another_line_is_refused(site, chat):
    site.use(chat)
    assert site.run("--test").returncode == 0
    assert [text.split(": ")[1] for text in site.messages] == ["this is a test message."]
    site.use(chat, 'body = {"other": "{message}"}')
    refused = site.run("--test")
    assert refused.returncode == 1 and ANSWERS[chat][1][1] in refused.stderr


@pytest.mark.slow
def test_faults_reach_the_chat_and_ordinary_work_does_not(site, box):
    box.divvy.configure(f"cards: {{default: {{pool: queue}}}}\nevent_hook: '{site.hook}'\n")
    divvy = box.divvy.start()
    divvy.run("run", "--gpus", "1", "--", "true")
    divvy.run("maintenance", "begin")
    divvy.run("maintenance", "end")
    box.machine.sim("fault", "gpu1", "lost")
    until(lambda: any("gpu1 is lost" in text for text in site.messages), "the GPU is reported")
    box.machine.sim("answer", "all", "nvmlDeviceGetCount_v2=DRIVER_NOT_LOADED")
    until(lambda: any("the driver is unavailable" in text for text in site.messages), "the driver is reported")
    assert len(site.messages) == 2, site.messages


@pytest.mark.parametrize("chat", ANSWERS)
def test_a_users_text_stays_text(site, chat):
    site.use(chat)
    reason = '", "x": "\\ {message} & $(id) `id` %s\nBcc: x <!channel> <at user_id="all"> 显存不足\udcff'
    assert site.run(event="quarantine", slices="gpu0", reason=reason + "长" * 1000).returncode == 0
    (text,) = site.messages
    assert '", "x": "\\ {message} & $(id) `id` %s Bcc: x ‹!channel› ‹at user_id="all"› 显存不足长' in text
    assert len(text.encode()) <= 2048


@pytest.mark.slow
def test_failing_services_are_limited_and_hide_no_gpu_fault(site):
    for name in ["chat"] * 3 + [f"other{n}" for n in range(12)]:
        site.run(event="service", service=name, reason="it exited")
    assert len(site.messages) == 10 and sum("service chat " in text for text in site.messages) == 1
    assert "Further messages" in site.messages[-1]
    del site.messages[:]
    for where, state in ("gpu1", "sick"), ("gpu1/1g.10gb@0", "sick"), ("gpu1", "ok"), ("gpu1", "sick"), ("gpu10", "sick"):
        site.run(event="health", slices=where, state=state, reason="")
    assert [text.split(": ")[1].split(".")[0] for text in site.messages] == [
        "gpu1 is sick", "gpu1 is healthy again", "gpu1 is sick", "gpu10 is sick"]


def test_mail_has_only_its_own_headers_and_is_sent_although_the_webhook_is_down(site, box):
    (box.folder / "bin/sendmail").write_text(f"#!/bin/sh\ncat > '{box.folder}/mail'\n")
    (box.folder / "bin/sendmail").chmod(0o755)
    site.use("Slack", 'mail = a@example.org, b@example.org\nbody = {"other": "{message}"}')
    assert site.run(event="quarantine", slices="gpu0", reason="\r\nBcc: x@example.org\n\n.\n").returncode == 1
    head, body = (box.folder / "mail").read_text().split("\n\n")
    assert head.startswith("To: a@example.org, b@example.org\nSubject: Divvy on ") and "Bcc" not in head
    assert "gpu0 is quarantined" in body and "Bcc: x＠example.org" in body


def test_a_message_mentions_nobody_and_omits_the_output_of_a_service(site):
    site.run(event="service", service="chat", reason="chat.0 starts again now: wrong password hunter2")
    site.run(event="health", slices="gpu0/1g.10gb@4", state="sick", reason="@everyone @@here")
    service, health = site.messages
    assert service.endswith(": service chat has failed. Run: divvy service show chat")
    assert "gpu0/1g.10gb@4 is sick: ＠everyone ＠＠here" in health


@pytest.mark.parametrize("line", ['%s', '"%s"', "'%s' # Slack", '%s\t# "Slack" # needs {message}'])
def test_a_comment_after_a_setting_is_not_part_of_its_value(site, line):
    body = line % '{"text": "{message} #gpus"}'
    site.file.write_text(f"mail = # nobody\nwebhook = http://127.0.0.1:{site.port}/Slack  # the lab's\nbody = {body}\n")
    assert site.run("--test").returncode == 0
    assert site.messages[0].endswith("this is a test message. #gpus")


def test_the_file_as_an_editor_on_windows_saves_it(site):
    site.file.write_bytes(f'\ufeff# 通知\r\n\r\n  webhook="http://127.0.0.1:{site.port}/Slack" \r\n'.encode())
    assert site.run("--test").returncode == 0 and len(site.messages) == 1


@pytest.mark.parametrize("content, cause", [
    (b"", "neither mail nor webhook"), (b"# hook\nwebhook: http://localhost/\n", "notify.conf:2: expected"),
    (b"mail = a@example.org\nbody = {}\n", "must contain {message}"), ("mail = a\n".encode("utf-16"), "in UTF-8")])
def test_a_wrong_file_is_explained(site, content, cause):
    site.file.write_bytes(content)
    done = site.run("--test")
    assert done.returncode == 1 and cause in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("outage", [None, 200, 400, 429, 503])
def test_a_fault_outlasts_an_outage_of_the_chat_and_a_test_message_reports_it(site, outage):
    site.outages += [outage] * 2
    assert site.run("--test").returncode == 1
    assert site.run(event="health", slices="gpu3", state="lost").returncode == 0
    (text,) = site.messages
    assert "gpu3 is lost" in text and "Delayed since" in text


def test_a_gpu_that_keeps_overheating_hides_no_lost_one(site):
    for state in ["degraded", "ok"] * 6:
        site.run(event="health", slices="gpu0", state=state)
    site.run(event="health", slices="gpu1", state="lost")
    assert len(site.messages) == 11 and "gpu1 is lost" in site.messages[-1]


@pytest.mark.slow
def test_a_quarantine_is_reported_and_so_is_a_driver_that_fails_during_a_drain(site, box):
    box.divvy.configure(f"cards: {{default: {{pool: queue}}}}\nevent_hook: '{site.hook}'\nepilog: /usr/bin/false\n")
    divvy = box.divvy.start()
    divvy.run("run", "--gpus", "1", "--gpu-type", "gpu1", "--", "true")
    until(lambda: any("gpu1 is quarantined" in text for text in site.messages), "the GPU is reported")
    divvy.wait_state(divvy.submit("--gpus", "1", "-o", "/dev/null", "--", "sleep", "600"), "running")
    divvy.run("maintenance", "begin", "--no-wait")
    box.machine.sim("answer", "all", "nvmlDeviceGetCount_v2=DRIVER_NOT_LOADED")
    until(lambda: any("the driver is unavailable" in text for text in site.messages), "the driver is reported")

"""git_projects.py - small git projects to submit jobs from."""
import harness


def git(folder, *words):
    return harness.run("git", "-c", "user.name=a", "-c", "user.email=a@example.org",
                       "-c", "protocol.file.allow=always", *words, cwd=folder).stdout


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def repository(folder, files):
    write(folder, files)
    git(folder, "init", "-q")
    git(folder, "add", "-A")
    git(folder, "commit", "-qm", "first")
    return folder

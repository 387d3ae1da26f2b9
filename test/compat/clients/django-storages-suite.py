"""django-storages as Django's file storage, with a user who may read, write and delete objects but not list the bucket.

Environment from run.sh: ENDPOINT, SHERD_BIN, WORK and the AWS_* credentials of root.
"""
import json
import os
import subprocess
import urllib.request

import django
from checks import check, main
from django.conf import settings
from django.core.files.base import ContentFile
from django.core.files.storage import default_storage as storage

ENDPOINT = os.environ["ENDPOINT"]
BUCKET = USER = "django-%d" % os.getpid()
SECRET = "the-secret-of-django"

settings.configure(STORAGES={"default": {
    "BACKEND": "storages.backends.s3.S3Storage",
    "OPTIONS": {
        "endpoint_url": ENDPOINT,
        "bucket_name": BUCKET,
        "access_key": USER,
        "secret_key": SECRET,
        # With this option, each upload first asks whether its name is free.
        "file_overwrite": False,
    },
}})
django.setup()


def as_root(*words):
    keys = "://%s:%s@" % (os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"])
    environment = dict(os.environ, HOME=os.environ["WORK"], MC_HOST_root=ENDPOINT.replace("://", keys))
    subprocess.run([os.environ["SHERD_BIN"], "client", *words], env=environment, stdout=subprocess.DEVNULL, check=True)


def content_of(name):
    with storage.open(name) as file:
        return file.read()


def raises(expected, call, *arguments):
    try:
        call(*arguments)
    except Exception as error:
        assert expected in repr(error), error
        return
    raise AssertionError("succeeded, expected " + expected)


@check("the user is created, and cannot list the bucket")
def _():
    policy = os.path.join(os.environ["WORK"], "policy.json")
    with open(policy, "w") as file:
        json.dump({"Version": "2012-10-17", "Statement": [{
            "Effect": "Allow",
            "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"],
            "Resource": ["arn:aws:s3:::%s/*" % BUCKET],
        }]}, file)

    as_root("mb", "root/" + BUCKET)
    as_root("admin", "user", "add", "root", USER, SECRET)
    as_root("admin", "policy", "create", "root", USER, policy)
    as_root("admin", "policy", "attach", "root", USER, "--user", USER)
    raises("AccessDenied", storage.listdir, "")


@check("a missing file is reported as missing")
def _():
    assert not storage.exists("missing.jpg")
    raises("FileNotFoundError", storage.open, "missing.jpg")
    raises("FileNotFoundError", storage.size, "missing.jpg")


@check("a file is saved under its name, and a second file under another name")
def _():
    first = storage.save("photos/café 1.jpg", ContentFile(b"first"))
    second = storage.save("photos/café 1.jpg", ContentFile(b"second"))

    assert first == "photos/café 1.jpg", first
    assert (content_of(first), content_of(second)) == (b"first", b"second")
    assert storage.size(second) == 6


@check("a file's URL serves the file with its type, and as a download")
def _():
    name = storage.save("a report.pdf", ContentFile(b"report"))
    url = storage.url(name, parameters={"ResponseContentDisposition": "attachment"})

    with urllib.request.urlopen(url) as response:
        assert response.read() == b"report"
        assert response.headers["Content-Type"] == "application/pdf"
        assert response.headers["Content-Disposition"] == "attachment"


@check("a large file is saved in parts")
def _():
    content = os.urandom(9 << 20)
    assert content_of(storage.save("film.mp4", ContentFile(content))) == content


@check("a new file is opened for writing")
def _():
    with storage.open("export.csv", "wb") as file:
        file.write(b"a,b\n")
    assert content_of("export.csv") == b"a,b\n"


@check("a file that is opened for writing and closed at once is empty")
def _():
    storage.open("empty.csv", "wb").close()
    assert content_of("empty.csv") == b""


@check("a deleted file is gone, and its name is free again")
def _():
    storage.delete(storage.save("draft.txt", ContentFile(b"old")))

    assert not storage.exists("draft.txt")
    assert storage.save("draft.txt", ContentFile(b"new")) == "draft.txt"


main()

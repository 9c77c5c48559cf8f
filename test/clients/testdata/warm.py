"""Runs the AWS CLI for each connection to a socket, in a process of its own.

The CLI is loaded once, which takes five times as long as a call. The client sends its standard files
with the size of the request, and the request as JSON. It gets the exit code as one byte.
"""
import functools
import gc
import json
import os
import signal
import socket
import sys
import traceback

import awscli.clidriver
import awscli.handlers  # noqa: F401 what the CLI loads when it runs
import botocore.endpoint  # noqa: F401
import botocore.httpsession  # noqa: F401
import botocore.loaders
import botocore.session

# The CLI sets it when it is loaded.
DATA_PATH = os.environ["AWS_DATA_PATH"]


def preload_models():
    """Reads the API models once. Otherwise each call lists hundreds of directories and parses JSON."""
    files, loader_class = botocore.loaders.JSONFileLoader, botocore.loaders.Loader
    loader = botocore.session.Session().get_component("data_loader")
    load_file = functools.cache(files().load_file)
    list_services = functools.cache(loader.list_available_services)
    files.load_file = lambda _, path: load_file(path)
    loader_class.list_available_services = lambda _, type_name: list_services(type_name)
    for service in "kms", "iam", "sts", "secretsmanager", "ssm":
        for kind in "service-2", "paginators-1", "waiters-2", "endpoint-rule-set-1":
            if service in list_services(kind):
                loader.load_service_model(service, kind)
    loader.load_data("endpoints")


def receive(connection):
    size, files, _, _ = socket.recv_fds(connection, 4, 3)
    with connection.makefile("rb") as stream:
        request = json.loads(stream.read(int.from_bytes(size, "big")))
    for number, file in enumerate(files):
        os.dup2(file, number)
        os.close(file)
    os.environ.clear()
    os.environ.update(entry.split("=", 1) for entry in request["env"])
    os.environ["AWS_DATA_PATH"] = DATA_PATH
    os.chdir(request["dir"])
    sys.argv = ["aws", *request["args"]]


def run():
    try:
        return awscli.clidriver.main()
    except SystemExit as end:
        return end.code or 0
    except BaseException:
        traceback.print_exc()
        return 1


def main():
    gc.disable()  # a call is short, and a collection would copy all pages of the parent
    preload_models()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(sys.argv[1])
        listener.listen(64)
        print("ready", flush=True)
        while True:
            connection, _ = listener.accept()
            if os.fork() == 0:
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                os.nice(5)  # nodes and load balancers must not wait for the CPU behind clients
                receive(connection)
                code = run()
                sys.stdout.flush()
                sys.stderr.flush()
                connection.sendall(bytes([code]))
                os._exit(0)
            connection.close()


main()

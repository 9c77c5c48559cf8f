"""A rotation endpoint that changes the password of a PostgreSQL role. See docs/use/secret-rotation.md."""

import hmac
import json
import os
import secrets
import ssl
import subprocess
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import boto3

URL = "https://rotator.example.com:8443/postgres"  # exactly as in functions.yaml
KEY = open("signing.key", "rb").read().strip()
sm = boto3.client("secretsmanager", endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def psql(secret: Any, sql: str) -> bool:
    env = {"PATH": os.environ["PATH"], "PGCONNECT_TIMEOUT": "5", "PGHOST": secret["host"], "PGPORT": str(secret["port"]),
           "PGDATABASE": secret["dbname"], "PGUSER": secret["username"], "PGPASSWORD": secret["password"]}
    command = ["psql", "-Xw", "-v", "ON_ERROR_STOP=1"]
    return subprocess.run(command, input=sql, env=env, text=True, capture_output=True, timeout=10).returncode == 0


def rotate(arn: str, token: str, step: str) -> bool:
    current = sm.get_secret_value(SecretId=arn)
    old = json.loads(current["SecretString"])
    try:
        new = json.loads(sm.get_secret_value(SecretId=arn, VersionId=token, VersionStage="AWSPENDING")["SecretString"])
    except sm.exceptions.ResourceNotFoundException:
        new = None
    if step == "createSecret" and new is None:
        new = {**old, "password": secrets.token_hex(24)}
        sm.put_secret_value(SecretId=arn, ClientRequestToken=token, SecretString=json.dumps(new), VersionStages=["AWSPENDING"])
    elif step == "setSecret" and not psql(new, "SELECT 1"):  # an earlier attempt may have set it
        return new["password"].isalnum() and psql(old, f"ALTER ROLE CURRENT_USER PASSWORD '{new['password']}'")
    elif step == "testSecret":
        return psql(new, "SELECT 1")
    elif step == "finishSecret":
        sm.update_secret_version_stage(SecretId=arn, VersionStage="AWSCURRENT",
                                       MoveToVersionId=token, RemoveFromVersionId=current["VersionId"])
    return True


class Handler(BaseHTTPRequestHandler):
    timeout = 10

    def do_POST(self) -> None:
        body = self.rfile.read(max(0, min(int(self.headers["Content-Length"]), 4096)))
        sent = int(self.headers.get("Kmsd-Timestamp", 0))
        want = hmac.new(KEY, f"kmsd-rotation-v1\n{sent}\n{URL}\n".encode() + body, "sha256").hexdigest()
        if abs(time.time() - sent) > 60 or not hmac.compare_digest(want, self.headers.get("Kmsd-Signature", "")):
            return self.send_error(403)
        event = json.loads(body)
        self.send_response(200 if rotate(event["SecretId"], event["ClientRequestToken"], event["Step"]) else 500)
        self.send_header("Content-Length", "0")
        self.end_headers()


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("tls.pem", "tls.key")
server = ThreadingHTTPServer(("rotator.example.com", 8443), Handler)
server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.serve_forever()

"""Prints the subject of each token that a JWK set verifies, or "refused". Usage: verify_jwt.py SET TOKEN..."""

import pathlib
import sys

import jwt

key_set, *tokens = (pathlib.Path(path).read_text().strip() for path in sys.argv[1:])
for token in tokens:
    try:
        key = jwt.PyJWKSet.from_json(key_set)[jwt.get_unverified_header(token)["kid"]]
        print(jwt.decode(token, key.key, algorithms=["ES256"])["sub"])
    except (KeyError, jwt.PyJWTError):
        print("refused")

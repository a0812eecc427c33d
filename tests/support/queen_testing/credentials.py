"""Tokens and certificates."""

import base64
import hmac
import json
import subprocess
from pathlib import Path

JWT_SECRET = "s" * 32
TOKEN_SUBJECT = "test"


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def signing_input(header: object, claims: object) -> str:
    return ".".join(base64url(json.dumps(part).encode()) for part in (header, claims))


def hs256_token(secret: str, **claims: object) -> str:
    """Expires in the distant future, unless `claims` has `exp`."""
    signed = signing_input({"alg": "HS256"}, {"exp": 9_999_999_999} | claims)
    return f"{signed}.{base64url(hmac.digest(secret.encode(), signed.encode(), 'sha256'))}"


def token(role: str, **claims: object) -> str:
    """For a broker that is `secure`, or was started with JWT_SECRET."""
    return hs256_token(JWT_SECRET, sub=TOKEN_SUBJECT, role=role, **claims)


def write_certificate(directory: Path, days: int = 90) -> tuple[str, str]:
    """Returns the paths of a self-signed certificate for 127.0.0.1, and of its key."""
    command = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days {days}"
    command += " -subj /CN=queen -addext subjectAltName=IP:127.0.0.1 -keyout new.key -out new.crt"
    subprocess.run(command.split(), cwd=directory, check=True, capture_output=True)
    # A running node or client must not read half of a file.
    key = (directory / "new.key").rename(directory / "tls.key")
    return str((directory / "new.crt").rename(directory / "tls.crt")), str(key)

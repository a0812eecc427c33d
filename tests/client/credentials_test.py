"""Where queenctl finds, stores and removes tokens."""

import base64
import hmac
import json

import pytest

# Stands in for secret-tool, and is the only program in $PATH.
KEYCHAIN = """#!/bin/sh
echo "$@" >> "$0.calls"
case $1 in
store) read -r token; echo "$token" > "$0.token";;
lookup) read -r token < "$0.token" && echo " $token";;
clear) : > "$0.token";;
esac
"""


@pytest.fixture
def run(scripted, tmp_path):
    def run(*arguments, **options):
        config = str(tmp_path / "config")
        return scripted(*arguments, QUEEN_CONFIG=config, PATH=str(tmp_path), **options)

    return run


def bearer(result):
    return result.headers[0]["Authorization"]


def test_a_keychain_token_is_stored_read_and_cleared(run, tmp_path):
    run("config set-context a --token-ref keychain://id")
    assert "requires secret-tool" in run("whoami", code=1).stderr
    (tmp_path / "secret-tool").write_text(KEYCHAIN)
    (tmp_path / "secret-tool").chmod(0o700)
    assert bearer(run("login", {}, stdin="secret \n")) == "Bearer secret"
    assert bearer(run("whoami", {})) == "Bearer secret"
    run("logout")
    run("logout", code=4)
    calls = (tmp_path / "secret-tool.calls").read_text().splitlines()
    verbs = "store --label=queenctl", "lookup", "clear"
    assert calls == [f"{verb} service queenctl id id" for verb in verbs]
    run("config set-context a --token-ref keychain://id")
    assert "not found in the keychain" in run("whoami", code=3).stderr


def test_logout_deletes_only_the_token_file_that_login_chose(run, scripted, tmp_path):
    shared = tmp_path / "shared"
    run(f"config set-context a --token-ref file://{shared}")
    assert "cannot read the token" in run("whoami", code=3).stderr
    run("login --token first", {})
    run("login --context b --token second", {})
    assert (tmp_path / "b.token").read_text() == "second\n"
    assert bearer(run("whoami", {})) == "Bearer second"
    assert "still holds the token" in run("logout --context a").stderr
    run("logout")
    assert shared.read_text() == "first\n" and not (tmp_path / "b.token").exists()
    assert run("config get-contexts -o jsonpath=[1].server").stdout == scripted.url + "\n"


@pytest.mark.parametrize(
    "command, error",
    [
        ("login --token ''", "invalid token"),
        ("login --token 'a b'", "invalid token"),
        ("whoami --token é", "invalid token"),
        ("whoami --context absent", "no context named"),
        ("config set-context a --token-ref vault", "token-ref must be"),
        ("config set-context a --server ftp://127.0.0.1", "(--server)"),
        ("config set-context a --ca-cert -", "PEM certificate"),
    ],
)
def test_invalid_credentials_are_neither_sent_nor_stored(run, tmp_path, command, error):
    assert error in run(command, code=1).stderr
    assert not (tmp_path / "config").exists()


def test_a_secret_file_takes_precedence_and_loses_its_line_ending(run, tmp_path):
    (tmp_path / "secret").write_bytes(b"key \r\n")
    variables = {"JWT_SECRET": "other", "JWT_SECRET_FILE": str(tmp_path / "secret")}
    token = run("token create --sub s --role admin", **variables).stdout.strip()
    _, claims, signature = (base64.urlsafe_b64decode(part + "==") for part in token.split("."))
    assert signature == hmac.digest(b"key ", token.rpartition(".")[0].encode(), "sha256")
    assert set(json.loads(claims)) == {"sub", "role", "iat", "exp"}


def test_a_token_that_never_expires_is_refused(run):
    result = run("token create --sub s --role admin --expires 0", code=1, JWT_SECRET="key")
    assert result.stdout == "" and "--expires" in result.stderr


@pytest.mark.parametrize("expiry, year", [(1, "1970"), (0, ""), (253_402_300_800, "")])
def test_whoami_shows_only_a_valid_expiry(run, expiry, year):
    claims = base64.urlsafe_b64encode(json.dumps({"exp": expiry}).encode()).decode().rstrip("=")
    identity = json.loads(run(f"whoami --token a.{claims}.b", {}).stdout)
    assert identity.get("expiresAt", "")[:4] == year


def test_a_context_keeps_the_settings_that_a_change_omits(run, scripted, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "ca").write_text("-----BEGIN CERTIFICATE-----")
    run(f"config set-context a --server {scripted.url} --token t --insecure --ca-cert ca")
    assert (
        run("config set-context a").stderr == f'queenctl: context "a" saved to {tmp_path}/config\n'
    )
    assert " ".join(run("config get-contexts -o wide").stdout.split()) == (
        f"CURRENT NAME SERVER TOKEN INSECURE CA CERT * a {scripted.url} literal:… yes {tmp_path}/ca"
    )
    run("config set-context a --ca-cert '' --insecure=false --token-ref env")
    assert run("config get-contexts -o wide").stdout.split()[-3:] == ["env", "no", "-"]
    assert bearer(run("whoami --context a", {}, QUEEN_TOKEN="own")) == "Bearer own"


def test_login_without_a_context_creates_the_default_one(run, tmp_path):
    result = run("login --token t", {"user": "ada", "role": "admin"})
    assert result.calls == ["GET /auth/me"]
    assert result.stderr == "queenctl: logged in as ada with role admin\n"
    assert (tmp_path / "default.token").read_text() == "t\n"


def test_login_stores_the_token_beside_a_relative_configuration_file(run, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run("login --config c.yaml --context a --token secret", {})
    assert f"file://{tmp_path}/a.token" in (tmp_path / "c.yaml").read_text()
    assert (tmp_path / "a.token").read_text() == "secret\n"

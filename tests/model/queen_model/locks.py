"""Locks and semaphores. The broker chooses slots and tokens."""

from dataclasses import dataclass

from .core import SECOND, Skip, expect, iso, recent, require, sometimes, step_kind
from .kv import follow_version

NAMES = ["l0", "l0", "l1"]


@dataclass
class Permit:
    slot: int
    owner: str
    token: int = 0
    expires_at: int = 0
    renewed_with: int = 0  # a repeated renew presents this token or a later one


def holders(state, name):
    live = [each for each in state.permits.get(name, []) if each.expires_at > state.now]
    state.permits[name] = live
    return live


def call(context, **operation):
    return context.call("POST", "/locks", {"operations": [operation]})["results"][0]


def check_holders(context, name):
    expected = [
        {"slot": p.slot, "owner": p.owner, "token": p.token, "expiresAt": iso(p.expires_at)}
        for p in sorted(holders(context.state, name), key=lambda each: each.slot)
    ]
    actual = call(context, op="get", name=name)
    expect("lock holders", {"held": bool(expected), "holders": expected}, actual)


def follow_grant(context, step, name, permit, result):
    state = context.state
    permit.expires_at = max(permit.expires_at, state.now + step["ttl"] * SECOND)
    state.grants[step["id"]] = name, permit.owner, permit.token
    check_holders(context, name)
    expect("lock grant", {"slot": permit.slot, "expiresAt": iso(permit.expires_at)}, result)


def generate_acquire(random, context):
    step = {"name": random.choice(NAMES), "ttl": random.choice([2, 10, 60])}
    step |= {"limit": random.choice([1, 1, 2, 3])}
    return step | sometimes(random, 0.85, owner=random.choice(["o0", "o1", "o2", "o3"]))


@step_kind("locks", 5, generate_acquire)
def acquire(context, step):
    state, name, owner = context.state, step["name"], step.get("owner")
    live = holders(state, name)
    request = {"name": name, "owner": owner, "limit": step["limit"], "ttlSeconds": step["ttl"]}
    result = call(context, op="acquire", **request)
    permit = next((each for each in live if owner and each.owner == owner), None)
    expect("lock limit", {"acquired": bool(permit) or len(live) < step["limit"]}, result)
    if not result["acquired"]:
        return
    if permit:
        # The owner's earlier token stays valid: it gets the same permit.
        expect("repeated acquire", {"already": True, "token": permit.token}, result)
    else:
        taken = [each.slot for each in live]
        require(result["slot"] not in taken, "lock slot", f"{result['slot']} is one of {taken}")
        permit = Permit(result["slot"], owner, follow_version(state, result["token"]))
        live.append(permit)
    follow_grant(context, step, name, permit, result)


def generate_grant(random, context):
    grant = recent(random, context.state.grants)
    return grant and {"grant": grant, "ttl": random.choice([2, 10, 60])}


def granted(state, step):
    if step["grant"] not in state.grants:
        raise Skip
    return state.grants[step["grant"]]


@step_kind("locks", 4, generate_grant)
def renew(context, step):
    name, owner, token = granted(context.state, step)
    permit = None
    for each in holders(context.state, name):
        repeated = owner and each.owner == owner and 0 < each.renewed_with <= token < each.token
        if each.token == token or repeated:
            permit = each
    result = call(context, op="renew", name=name, owner=owner, token=token, ttlSeconds=step["ttl"])
    expect("lock renewal", {"renewed": permit is not None}, result)
    if permit:
        permit.renewed_with, permit.token = token, follow_version(context.state, result["token"])
        permit.expires_at = 0  # Unlike an acquire, a renew may shorten the lock.
        follow_grant(context, step, name, permit, result)


@step_kind("locks", 2, generate_grant)
def release(context, step):
    name, _, token = granted(context.state, step)
    live = holders(context.state, name)
    kept = [each for each in live if each.token != token]
    result = call(context, op="release", name=name, token=token)
    expect("lock release", {"released": len(kept) < len(live)}, result)
    context.state.permits[name] = kept
    check_holders(context, name)

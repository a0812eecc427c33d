"""Random JSON values, with the cases in which languages differ."""

NUMBERS = [0, -1, 0.1, -2.5e-9, 5e-324, 1.7976931348623157e308, 1_798_851_543_000_000]
NUMBERS += [2**53 - 1, 2**53, -(2**53) - 1, 2**63, 10**40 + 1]
TEXTS = ["", "a", "A", "7", "é", "\0", '"\\', "<&>\u2028", "\uffee", "🐝", "__proto__", "toJSON"]
TEXTS += [":9007199254740993", "\\ud800", "{}", "2027-01-01T09:00:00"]


def random_value(random, depth=3):
    kind = random.randrange(6 if depth else 3)
    if kind < 3:
        return random.choice([NUMBERS, TEXTS, [None, True, False]][kind])
    names = random.sample(TEXTS, random.randrange(5))
    members = {name: random_value(random, depth - 1) for name in names}
    return list(members.values()) if kind == 3 else members

"""Seeded requests for every route of docs/openapi.json against a real node.

The node must stay up, respond to each request, never return 500 and log no failure.
QUEEN_FUZZ_REQUESTS sets the number of requests per seed, and QUEEN_FUZZ_SEEDS lists the seeds.
"""

import json
import os
import random
import re
from collections import defaultdict, deque
from pathlib import Path
from urllib.parse import quote, urlencode

import pytest
from queen_testing import LEVEL

from queen_model.node import Setup, running

API = json.loads((Path(__file__).parents[2] / "docs/openapi.json").read_text())
REQUESTS = int(os.environ.get("QUEEN_FUZZ_REQUESTS", "1500"))
SEEDS = [int(seed) for seed in os.environ.get("QUEEN_FUZZ_SEEDS", "1 2").split()]
RESPONSE_TIMEOUT_S = 20
FAILURE = re.compile(r"\b(error|critical)\]|invariant|exception|unexpected message", re.I)

# Writes to these routes create files outside the node's directory or contact other addresses.
EXCLUDED = re.compile(r"(POST|PUT|DELETE) /api/v1/(admin/backups|admin/groups|system/raft)")
# Routes that build up state run more often than the rest, which have the weight 1.
WEIGHTS = {
    r"POST /api/v1/(push|transaction|steps)$": 20,
    r"GET /api/v1/pop/|POST /api/v1/ack": 12,
    r"GET /api/v1/(dlq|pop)$": 4,
    r"POST /api/v1/(configure|admin/clock|timers|kv|locks|lease|dlq|consumer-groups)": 4,
    r"(PUT|GET) .*/flow$": 4,
}
# Fields that are always sent, without boundary values: long polls must be short, and a clock step
# responds only after every recurring timer on the way has fired.
FIXED = {
    "timeout": [1, 3],
    "maxWaitMs": [0, 1],
    "timeoutMs": [0, 1],
    "advanceMs": [0, 1, 1000, 1000, 2000, 5000, 11000, 61000],
}

INTEGERS = [-1, 0, 1, 64, 65, 1000, 10000, 604800000, 253402300799999, -(2**63), 2**64 - 1]
INTEGERS += [2**bits + delta for bits in (16, 31, 32, 53, 63) for delta in (-1, 0)]
TEXTS = ["", " ", "\0", "a\0b", "a/b", "%", ".", "é😀", "\ud800", "-1", "0", str(2**64 - 1)]
TEXTS += ["x" * size for size in (255, 256, 257, 512, 513, 1025)]
TEXTS += ["00000000-0000-0000-0000-000000000000", "__QUEUE_MODE__", "queen-locks"]
VALUES = [None, True, 0, 1, -1.5, 1e308, 2**63 - 1, "", "text", [], {}, [[]], {"n": 1}, {"n": 2}]
VALUES += [json.loads("[" * depth + "]" * depth) for depth in (64, 126, 300)]
TIMES = ["1970-01-01T00:00:00Z", "0000-01-01T00:00:00Z", "9999-12-31T23:59:59.999Z", "0", "1"]

# Plausible values by field name. The pools are small, so that requests meet each other's data.
POOLS = {
    "queue": ["q1", "q1", "q2", "q3", "jobs", "jobs", "full"],
    "partition": ["p1", "p2", "Default"],
    "group": ["g1", "g2", "__QUEUE_MODE__"],
    "namespace": ["n1", "n2"],
    "task": ["t1"],
    "key": ["p1", "p2", "k"],
    "prefix": ["p", "k"],
    "transactionId": [f"m{number}" for number in range(40)],
    "Idempotency-Key": [f"i{number}" for number in range(200)],
    "status": ["completed", "completed", "failed", "retry", "dlq"],
    "subscriptionMode": ["all", "all", "new"],
    "where": ["data.n = 1", "data.n > 1", "headers.h = 'a'", "partition prefix 'p'"],
    "cron": ["* * * * *", "@daily", "0 0 29 2 *", "0 0 31 2 *"],
    "timeZone": ["UTC", "Europe/Rome", "Pacific/Apia"],
    "headers": [{}, {"h": "a"}, {"h": ""}],
    "answer": ["counts", "list", "short"],
    "order": ["asc", "desc"],
    "sort": ["name", "pending", "lag"],
    "delayMs": [0, 1, 1000, 60000],
    "every": [1000, 60000],
    "error": ["failure", "e" * 600],
    "time": TIMES,
    "keySeparator": ["/", "/", "p", "1", "é", "12345678"],
    "perMs": [1, 1000, 1000, 3600000],
    "priority": [-9, 0, 1, 9],
}
SYNONYMS = {
    "group": "consumerGroup",
    "namespace": "ns state",
    "key": "keys name timerKey owner traceNames q txn",
    "leaseId": "requiredLeases",
    "version": "expect",
    "Idempotency-Key": "idempotencyKey",
    "after": "next nextAfter",
    "time": "from to until timestamp subscriptionFrom subscriptionTimestamp createdAt now",
}
POOL_OF = {name: pool for pool, names in SYNONYMS.items() for name in names.split()}
# Values of these pools are also taken from responses.
LEARNED = set("id leaseId partitionId signature token version after scanFrom time".split())
# The document describes `options` only as an object.
QUEUE_OPTIONS = """leaseTime retryLimit retryDelay deliveryLimit delayedProcessing windowBuffer
    retentionSeconds completedRetentionSeconds maxWaitTimeSeconds dedupWindowSeconds""".split()
QUEUE_FLAGS = "deadLetterQueue dlqAfterMaxRetries retentionEnabled encryptionEnabled".split()
# The values that these options are likely to accept.
JOB_OPTIONS = {
    "unordered": [True, True, False, None],
    "idlePartitionSeconds": [0, 60, 315360000, None],
    "retryBackoff": [1, 1.5, 10, None],
    "retryDelayMax": [0, 1, 5000, 604800000, None],
    "retryJitter": [0, 1e-9, 0.5, 1, None],
    "maxStoredBytes": [0, 2**20, 2**20, 2**53, None],
}
# Optional names that are sent more often than not, because little happens without them.
COMMON_FIELDS = "operations options next queue key timestamp consumerGroup subscriptionMode".split()
COMMON_FIELDS += "concurrency rate keySeparator perKey".split()
COMMON_PARAMETERS = "queue group namespace consumerGroup subscriptionMode batch".split()
# Fields of which the broker wants exactly one, which the schemas cannot express.
ONE_OF = [
    ("ttlSeconds", "forever"),
    ("delayMs", "delaySeconds", "every", "cron"),
    ("toEnd", "timestamp", "offset"),
    ("subscriptionTimestamp", "where"),
]
KINDS_WITH_CHOICE = ("", "put", "putIfAbsent", "incr", "schedule", "reschedule", "ensure")
# The optional fields that each kind of operation needs.
NEEDED = {
    "push": "queue payload",
    "ack": "transactionId partitionId",
    "getMany": "keys",
    "getPrefix": "prefix",
    **dict.fromkeys(["get", "delete"], "key"),
    **dict.fromkeys(["put", "putIfAbsent"], "key value"),
    "incr": "key delta",
    "check": "key expect",
    **dict.fromkeys(["schedule", "reschedule", "ensure"], "timerKey payload"),
    "cancel": "timerKey",
    "acquire": "owner ttlSeconds",
    "renew": "owner token ttlSeconds",
    "release": "token",
}
# The other fields that each kind of operation takes. Any further one gets 400.
OPTIONAL = {
    "push": "partition transactionId traceId messageUuid headers",
    "ack": "consumerGroup leaseId status error delayMs through",
    "getPrefix": "limit after keysOnly",
    **dict.fromkeys(["put", "putIfAbsent", "delete", "check"], "expect required"),
    "incr": "min max required",
    **dict.fromkeys(
        ["schedule", "reschedule", "ensure"],
        "partition txn messageUuid dedupId payloadZstd headers timeZone until count catchUp",
    ),
    "cancel": "partition txn",
    "acquire": "limit",
    **dict.fromkeys(["renew", "release"], "slot"),
}


def routes():
    return [
        (method.upper(), path, operation)
        for path, methods in API["paths"].items()
        for method, operation in methods.items()
        if not EXCLUDED.match(f"{method.upper()} {path}")
    ]


def weight(route):
    name = f"{route[0]} {route[1]}"
    return next((value for pattern, value in WEIGHTS.items() if re.match(pattern, name)), 1)


def url_text(value):
    text = value if isinstance(value, str) else json.dumps(value)
    return text.encode(errors="surrogatepass")


class Generator:
    """Builds requests from the schemas and from what earlier responses contained."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.learned = defaultdict(lambda: deque(maxlen=6))
        self.deliveries = deque(maxlen=12)
        self.previous = {}
        # Drawn per request: the probabilities of a boundary value and of an optional field.
        self.boundary_rate = self.optional_rate = 0

    def chance(self, probability):
        return self.random.random() < probability

    def learn(self, value, source, lease=None):
        """`source` is the collection that the ids in `value` belong to, such as "dlq"."""
        if isinstance(value, list):
            for element in value[:8]:
                self.learn(element, source, lease)
        elif isinstance(value, dict):
            if value.get("leaseId"):
                lease = {
                    name: value[name] for name in ("leaseId", "consumerGroup") if name in value
                }
            if lease and "transactionId" in value and "partitionId" in value:
                ids = {name: value[name] for name in ("transactionId", "partitionId")}
                self.deliveries.append(lease | ids)
            for name, field in value.items():
                if isinstance(field, (dict, list)):
                    self.learn(field, source, lease)
                elif field and (pool := POOL_OF.get(name, name)) in LEARNED:
                    if name == "id":
                        pool = source
                    if field not in self.learned[pool]:
                        self.learned[pool].append(field)

    def value(self, schema, name):
        choice = self.random.choice
        if "$ref" in schema:
            return self.value(API["components"]["schemas"][schema["$ref"].split("/")[-1]], name)
        if "anyOf" in schema:
            return self.value(choice(schema["anyOf"][:1] * 4 + schema["anyOf"]), name)
        if self.chance(self.boundary_rate / 10):
            return choice(VALUES)
        if "enum" in schema:
            return choice(schema["enum"])
        kind = schema.get("type")
        kind = kind[0] if isinstance(kind, list) else kind
        if name == "options":
            return self.queue_options()
        if "properties" in schema:
            return self.object(schema)
        if name == "keys" and kind == "object":
            return self.named_keys(schema["additionalProperties"])
        if kind == "array":
            return self.array(schema["items"], name)
        if kind == "boolean":
            return self.chance(0.95 if name in ("forever", "toEnd", "fire") else 0.5)
        return self.scalar(schema, kind, POOL_OF.get(name, name))

    def scalar(self, schema, kind, pool):
        choice = self.random.choice
        numeric = kind in ("integer", "number")
        if self.chance(self.boundary_rate):
            bounds = [schema[bound] for bound in ("minimum", "maximum") if bound in schema]
            return choice(INTEGERS + bounds * 4 if numeric else TEXTS)
        known = [*POOLS.get(pool, ()), *self.learned[pool]]
        if numeric:
            known = [value for value in known if isinstance(value, int)]
            return choice(known or [schema.get("minimum", 1), 1, 2, 3, 10])
        return choice(known or (["1", "a"] if kind == "string" else VALUES))

    def array(self, items, name):
        if self.chance(self.boundary_rate):
            return [self.value(items, name)] * self.random.choice([0, 0, 2, 9, 33, 130])
        return [self.value(items, name) for _ in range(self.random.choice([1, 1, 1, 2, 2, 4]))]

    def named_keys(self, schema):
        """The `keys` of a flow policy, of which there may be 1,000."""
        names = [self.scalar({}, "string", "partition") for _ in range(self.random.randrange(4))]
        if self.chance(self.boundary_rate):
            count = self.random.choice([1000, 1001])
            return dict.fromkeys(map(str, range(count)), self.value(schema, ""))
        return {name: self.value(schema, "") for name in names}

    def queue_options(self):
        options = {
            name: self.scalar({"minimum": 0}, "integer", name)
            for name in self.random.sample(QUEUE_OPTIONS, 2)
        }
        for name in self.random.sample(list(JOB_OPTIONS), self.random.randrange(4)):
            boundary = self.chance(self.boundary_rate)
            options[name] = self.random.choice(INTEGERS + VALUES if boundary else JOB_OPTIONS[name])
        return options | {self.random.choice(QUEUE_FLAGS): self.chance(0.6)}

    def object(self, schema):
        properties = schema["properties"]
        names = set(schema.get("required", ()))
        result = {name: self.value(properties[name], name) for name in sorted(names)}
        kind = str(result.get("op", result.get("type", "")))
        names.update(NEEDED.get(kind, "").split())
        for group in ONE_OF:
            if set(group) <= properties.keys() and kind in KINDS_WITH_CHOICE:
                names.add(self.random.choice(group))
        for name, field in properties.items():
            common = name in ("partition", "status") or (not kind and name in COMMON_FIELDS)
            if name in FIXED:
                result[name] = self.random.choice(FIXED[name])
            elif name in result:
                continue
            elif kind and name not in names and name not in OPTIONAL.get(kind, "").split():
                if self.chance(self.boundary_rate / 10):
                    result[name] = self.value(field, name)
            elif name in names or self.chance(0.6 if common else self.optional_rate):
                result[name] = self.value(field, name)
        if "requiredLeases" in properties and not result.keys() & {"operations", "timers"}:
            result["kv"] = self.value(properties["kv"], "kv")
        if "leaseId" in properties and kind != "push" and self.deliveries and self.chance(0.9):
            result.update(self.random.choice(self.deliveries))
            if self.chance(0.3):
                result.pop("leaseId", None)
        return result

    def request(self, path, operation):
        """Returns the target, the header lines and the body. Some requests are repeats."""
        name = operation["operationId"]
        if name not in self.previous or self.chance(0.85):
            self.previous[name] = self.new_request(path, operation)
        return self.previous[name]

    def new_request(self, path, operation):
        self.boundary_rate = self.random.choice([0, 0, 0.03, 0.1, 0.3])
        self.optional_rate = self.random.choice([0.03, 0.1, 0.3])
        delivery = self.random.choice(self.deliveries) if self.deliveries else {}
        query, headers = {}, ""
        for parameter in operation.get("parameters", ()):
            name = parameter["name"]
            if name in FIXED:
                query[name] = self.random.choice(FIXED[name])
                continue
            pool = path.split("/{id}")[0].split("/")[-1] if name == "id" else name
            value = url_text(self.value(parameter["schema"], pool))
            common = name in COMMON_PARAMETERS
            if parameter["in"] == "path":
                if name in delivery and self.chance(0.7):
                    value = url_text(delivery[name])
                path = path.replace(f"{{{name}}}", quote(value, safe=""))
            elif self.chance(0.6 if common else self.optional_rate):
                if parameter["in"] == "header":
                    headers += f"{name}: {quote(value)}\r\n"
                else:
                    query[name] = value
        if "Queen-Level" not in headers and self.chance(0.9):
            headers += f"Queen-Level: {LEVEL}\r\n"  # or a worker's pop is refused
        if operation["operationId"] == "passivateActor":
            path += "/passivate"  # the document counts the action as part of the id
        body = None
        if "requestBody" in operation:
            schema = operation["requestBody"]["content"]["application/json"]["schema"]
            body = self.value(schema, "")
        return path + (f"?{urlencode(query)}" if query else ""), headers, body


def send(connection, method, target, headers, body):
    common_headers = connection.headers
    connection.headers += headers
    connection.send(method, target, body)
    connection.headers = common_headers


def receive(connection, method):
    """Returns the status and the raw body, since not every route responds with JSON."""
    connection.socket.settimeout(RESPONSE_TIMEOUT_S)
    status_line = connection.reader.readline()
    if not status_line:
        raise ConnectionError("the node closed the connection")
    fields = {}
    while line := connection.reader.readline().strip().lower():
        name, _, value = line.partition(b":")
        fields[name] = value.strip()
    length = 0 if method == "HEAD" else int(fields.get(b"content-length", 0))
    content = connection.reader.read(length)
    if fields.get(b"connection") == b"close":
        connection.close()
    return int(status_line[9:12]), content


def exchange(node, connections, requests):
    """Sends each request on its own connection, and then reads the responses."""
    connections[:] = [each for each in connections if not each.reader.closed]
    while len(connections) < len(requests):
        connections.append(node.connect())
    for connection, request in zip(connections, requests):
        send(connection, *request)
    return [receive(connection, request[0]) for connection, request in zip(connections, requests)]


def abandon(node, request):
    """Disconnects without reading the response, which cancels a pop."""
    connection = node.connect()
    send(connection, *request)
    connection.close()


def create_job_queues(node):
    """Random requests rarely make a queue unordered before its first push, or fill one."""
    limited = {"maxStoredBytes": 2**20, "maxWaitTimeSeconds": 60, "dedupWindowSeconds": 60}
    item = {"queue": "full", "payload": "x" * 2**20}
    for path, body, status in [
        ("configure", {"queue": "jobs", "options": {"unordered": True}}, 200),
        ("configure", {"queue": "full", "options": limited}, 200),
        ("push", {"items": [item]}, 201),
    ]:
        node.connection.send("POST", f"/api/v1/{path}", body)
        assert node.connection.receive()[0] == status


def fuzz(node, seed, count, concurrency):
    generator = Generator(seed)
    all_routes = routes()
    plan = generator.random.choices(all_routes, list(map(weight, all_routes)), k=count)
    plan += all_routes  # reaches every route, on the state that the run has built
    connections = []
    for first in range(0, len(plan), concurrency):
        requests = [
            (method, *generator.request(path, operation))
            for method, path, operation in plan[first : first + concurrency]
        ]
        try:
            if concurrency > 1 and generator.chance(0.3):
                method, path, operation = generator.random.choice(plan)
                abandon(node, (method, *generator.request(path, operation)))
            responses = exchange(node, connections, requests)
            problem = next((response for response in responses if response[0] == 500), None)
        except OSError as error:
            problem = error
        if problem:
            pytest.fail(f"seed {seed}, request {first}: {problem!r}\n{requests}\n{node.log()}")
        for request, (status, content) in zip(requests, responses):
            if status < 300 and content[:1] in (b"{", b"[") and request[1] != "/openapi.json":
                document = json.loads(content.decode(errors="replace"))
                generator.learn(document, source=request[1].split("?")[0].split("/")[-1])
    for connection in connections:
        connection.close()


@pytest.mark.parametrize("seed", SEEDS)
def test_no_request_stops_the_node_or_goes_without_a_response(seed):
    """Odd seeds send one request at a time, and even seeds send several to a node with lanes."""
    queend = os.environ.get("QUEEND") or pytest.skip("QUEEND does not name the broker to test")
    cores, concurrency = (1, 1) if seed % 2 else (4, 8)
    with running(Setup(queend, encryption=True, cores=cores)) as node:
        create_job_queues(node)
        fuzz(node, seed, REQUESTS, concurrency)
        assert node.stop(kill=False) == 0, node.log()
        log = node.broker.process.output.read_text(errors="replace")
        assert not [line for line in log.splitlines() if FAILURE.search(line)]

// How the console behaves when something is missing, slow, large or unusual, against the mock broker.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { click, confirmAction, pressKeys, refresh, waitForText, withPage } from "./browser.mjs";
import { manyQueues, shopResponses, topology } from "./fixtures.mjs";
import { dropConnection, errorResponse, startMockBroker } from "./mock-broker.mjs";
import { startSuite } from "./suite.mjs";
import { eventually } from "./wait.mjs";

const { browser } = await startSuite();

const shop = shopResponses();
const queueList = "GET /api/v1/resources/queues";
const noAlerts = { ...shop["GET /api/v1/needs"], total: 0, needs: [] };

async function visit(hash, overrides, body, options = undefined) {
  const broker = await startMockBroker(overrides);
  try {
    await withPage(browser, broker.url + hash, page => body(page, broker), options);
  } finally {
    await broker.stop();
  }
}

describe("alerts", () => {
  test("are listed most urgent first, and disappear when they are resolved", () =>
    visit("#/alerts", {}, async (page, broker) => {
      await waitForText(page, "orders: billing is stalled");
      assert.deepEqual(await page.locator(".alert > .badge").allTextContents(), [
        "Critical",
        "Warning",
        "Info",
      ]);
      await pressKeys(page, "j", "j");
      assert.equal(
        await page.evaluate(() => document.activeElement.textContent),
        "orders: billing is stalled",
      );
      broker.setResponse("GET /api/v1/needs", noAlerts);
      await pressKeys(page, "r");
      await waitForText(page, "No active alerts.");
    }));

  test("an empty list is not reported as healthy if a node did not respond", () =>
    visit("", { "GET /api/v1/needs": { ...noAlerts, nodesMissing: [3] } }, async page => {
      await waitForText(page, "No known alerts, but node 3 did not respond.");
      assert.equal(await page.getByText("No active alerts.").count(), 0);
    }));

  // No actor of a healthy broker fails, and test brokers listen only on loopback.
  test("those that a test broker cannot raise are shown in the broker's words", () => {
    const rare = [
      {
        rule: "restarts",
        node: 1,
        title: "Node 1: actors failed 1 time since it started",
        why: "They were restarted and no data was lost.",
      },
      { rule: "no-tokens", node: null, title: "Authentication is off", why: "JWT_ENABLED is not set." },
    ].map(alert => ({ ...shop["GET /api/v1/needs"].needs[2], id: alert.rule, ...alert }));
    return visit("#/alerts", { "GET /api/v1/needs": { ...noAlerts, needs: rare } }, async (page, broker) => {
      for (const { title, why } of rare)
        await waitForText(page.locator(".alert", { hasText: `Info${title}` }), why);
      broker.setResponse("GET /api/v1/needs", noAlerts);
      await refresh(page);
      await waitForText(page, "No active alerts.");
      assert.equal(await page.locator(".alert").count(), 0);
    });
  });

  test("those about workflows and outboxes lead to their pages", () => {
    const needs = [
      { workflow: "invoice", partition: "a", count: 1 },
      { workflow: "invoice", partition: "a", count: 2 },
      { outbox: "shop" },
    ].map((alert, id) => ({
      ...shop["GET /api/v1/needs"].needs[2],
      id: `${id}`,
      title: `Alert ${id}`,
      ...alert,
    }));
    return visit("#/alerts", { "GET /api/v1/needs": { ...noAlerts, needs } }, async page => {
      for (const [id, target] of [/^#\/run\b/, /^#\/workflow\b/, /^#\/outboxes/].entries())
        assert.match(await page.getByRole("link", { name: `Alert ${id}` }).getAttribute("href"), target);
    });
  });

  test("other users see who has acknowledged one", () =>
    visit("#/alerts", {}, async (page, broker) => {
      broker.setResponse(
        "POST /api/v1/locks",
        ({
          body: {
            operations: [{ name, owner }],
          },
        }) => {
          broker.setResponse("POST /api/v1/resources/kv/list", {
            rows: [{ key: `${name}#0`, value: { owner }, version: 9 }],
          });
          return { results: [{ acquired: true, token: 9, owner }] };
        },
      );
      await click(page, "Acknowledge…");
      await page.getByLabel("Your name").fill("anna");
      await confirmAction(page, { confirm: "Acknowledge", outcome: "Alert acknowledged." });
      await waitForText(page.locator(".alert.acknowledged"), "Acknowledged by anna");
      assert.equal(
        broker.requestsTo("POST /api/v1/locks").at(-1).body.operations[0].name,
        "needs/stalled/orders/billing",
      );
    }));
});

describe("access", () => {
  const guest = { user: "guest", role: "read-only" };

  test("a read-only token sees no button that would fail, and can copy the commands", () =>
    visit("#/group?name=billing&queue=orders", { "GET /auth/me": guest }, async page => {
      await waitForText(page, "guest, read-only");
      await waitForText(page, "Backlog by partition");
      assert.equal(await page.getByRole("button", { name: "Delete group…" }).count(), 0);
      await pressKeys(page, ".");
      await click(page, "Delete group… (command only)");
      await page.getByRole("button", { name: "Copy as curl" }).waitFor();
      assert.equal(await page.getByRole("button", { name: "Delete group", exact: true }).count(), 0);
    }));

  test("a token with more rights can be used without leaving the page", () => {
    const whoAmI = ({ headers }) =>
      headers.authorization === "Bearer ours" ? { ...guest, user: "anna", role: "admin" } : guest;
    return visit("#/queue?name=orders", { "GET /auth/me": whoAmI }, async page => {
      await click(page, "guest, read-only");
      await page.getByLabel("Access token").fill("ours");
      await pressKeys(page, "Enter");
      await page.getByRole("button", { name: "anna, admin" }).waitFor();
      assert.equal(await page.getByLabel("Access token").count(), 0);
    });
  });

  test("a read-only token also sees why a partition is blocked", () =>
    visit(
      "#/partition?queue=orders&name=customer-42",
      { "GET /api/v1/pop/queue/*": errorResponse(403, "Insufficient permissions") },
      async page => {
        await waitForText(page, "23 pending");
        await waitForText(page, "Waiting for a retry.");
      },
    ));
});

describe("failures", () => {
  test("a missing leader is reported above the page", () => {
    const health = shop["GET /health"];
    const body = {
      ...health,
      status: "unhealthy",
      reason: "no leader",
      raft: { ...health.raft, leader: false },
    };
    return visit("#/queues", { "GET /health": { status: 503, body } }, async page => {
      await waitForText(page, /No leader since \d\d:\d\d:\d\d\./);
      await waitForText(page, "14,022");
    });
  });

  test("a route that fails affects only its own panel", () =>
    visit("#/alerts", { "GET /api/v1/needs": errorResponse(500, "it failed", "internal") }, async page => {
      await waitForText(page, "Alerts: it failed");
      await waitForText(page, "leaseTime 300 → 30");
    }));

  test("after an error the old numbers stay, with their age", () =>
    visit("#/queues", {}, async (page, broker) => {
      await waitForText(page, "14,022");
      broker.setResponse(queueList, errorResponse(500, "internal error", "internal"));
      await pressKeys(page, "r");
      for (const text of ["Queues: internal error", /The data shown is .* old\./, "14,022"])
        await waitForText(page, text);
      broker.setResponse(queueList, shop[queueList]);
      await click(page, "Retry");
      await page.getByText("internal error").waitFor({ state: "detached" });
    }));

  test("a request whose response is lost is retried with the same idempotency key", () => {
    const responses = [
      dropConnection,
      errorResponse(503, "no leader", "no_leader"),
      { results: [{ released: true }] },
    ];
    return visit(
      "#/keys?ns=queen-locks",
      { "POST /api/v1/locks": () => responses.shift() },
      async (page, broker) => {
        await page.getByText("daily-report").click();
        await click(page, "Release lock…");
        await click(page, "Release lock");
        await waitForText(page, "No response yet; retrying");
        await waitForText(page, "Lock released.");
        const keys = broker.requestsTo("POST /api/v1/locks").map(({ headers }) => headers["idempotency-key"]);
        assert.deepEqual(keys, [keys[0], keys[0], keys[0]]);
        assert.match(keys[0], /^[0-9a-f-]{36}$/);
      },
    );
  });

  test("nodes that are missing from the numbers are named beside them", () => {
    const route = "GET /api/v1/analytics/queue-ops";
    return visit("#/queue?name=orders", { [route]: { ...shop[route], nodesMissing: [3] } }, page =>
      waitForText(page, "No data from node 3"),
    );
  });
});

describe("loading and polling", () => {
  test("a key that is pressed before the main script runs takes effect afterwards", () =>
    visit("#/queues", {}, async page => {
      await page.addInitScript(() => {
        const original = globalThis.requestAnimationFrame;
        const callbacks = [];
        globalThis.requestAnimationFrame = callback => callbacks.push(callback);
        globalThis.releaseFrames = () => {
          globalThis.requestAnimationFrame = original;
          callbacks.forEach(callback => original(callback));
        };
      });
      await page.reload();
      await pressKeys(page, "?");
      await page.evaluate(() => globalThis.releaseFrames());
      await page.getByRole("dialog", { name: "Keyboard shortcuts" }).waitFor();
    }));

  test("a hidden tab sends no requests, and refreshes when it becomes visible", () =>
    visit("#/queues", {}, async (page, broker) => {
      await page.clock.install();
      await page.reload();
      await waitForText(page, "14,022");
      await page.evaluate(() => {
        const original = globalThis.fetch;
        globalThis.fetchCount = 0;
        globalThis.fetch = (...args) => (++globalThis.fetchCount, original(...args));
        Object.defineProperty(document, "hidden", { value: true, configurable: true });
      });
      await page.clock.runFor(120_000);
      assert.equal(await page.evaluate(() => globalThis.fetchCount), 0);
      broker.requests.length = 0;
      await page.evaluate(() => {
        delete document.hidden;
        document.dispatchEvent(new Event("visibilitychange"));
      });
      await eventually(() => assert.ok(broker.requestsTo(queueList).length));
    }));
});

describe("large brokers", () => {
  test("only visible rows of 10,000 queues are rendered, and typing filters them", () =>
    visit(
      "#/queues",
      { [queueList]: manyQueues() },
      async page => {
        await waitForText(page, "10,000 queues");
        assert.ok((await page.locator("[role=row]").count()) <= 60);
        await page.getByLabel("Filter queues").fill("0042 pending>5");
        await waitForText(page, "11 of 10,000 queues");
        assert.match(page.url(), /q=0042\+pending%3E5/);
      },
      { height: 1400 },
    ));

  test("a focused list keeps its order until it is re-sorted", () =>
    visit("#/queues", { [queueList]: manyQueues() }, async (page, broker) => {
      await waitForText(page, "10,000 queues");
      await page.locator(".table").focus();
      broker.setResponse(
        queueList,
        manyQueues(index => (index === 5 ? 2_000_000 : index)),
      );
      await refresh(page);
      await waitForText(page, /Sorted .* ago/);
      const firstRow = () => page.locator("[role=row]").nth(1).textContent();
      assert.match(await firstRow(), /^shop\.orders\.09999/);
      await pressKeys(page, "r");
      await waitForText(page, "2 million");
      assert.match(await firstRow(), /^shop\.orders\.00005/);
    }));

  test("a pipeline of 200 queues is drawn, and a namespace narrows it", () => {
    const namespaces = Array.from({ length: 40 }, (_, index) => `app${index}`);
    const chain = namespace =>
      [0, 1, 2, 3].map(stage => [`${namespace}.${stage}`, "worker", `${namespace}.${stage + 1}`]);
    const overrides = {
      "GET /api/v1/resources/namespaces": { namespaces: namespaces.map(namespace => ({ namespace })) },
      "GET /api/v1/topology": ({ query }) =>
        topology((query.namespace ? [query.namespace] : namespaces).flatMap(chain)),
    };
    return visit("#/pipeline", overrides, async page => {
      await page.locator(".queue-node").nth(199).waitFor();
      await page.getByLabel("Namespace").selectOption("app7");
      await waitForText(page, "5 queues and 4 consumer groups");
      assert.deepEqual(await page.locator(".queue-node .name").allTextContents(), [
        "app7.0",
        "app7.1",
        "app7.2",
        "app7.3",
        "app7.4",
      ]);
    });
  });
});

describe("unusual content", () => {
  const markup = `<img src=x onerror="globalThis.injected=1"><script>injected=1</script>`;
  const messageUrl = "#/message?queue=orders&partition=a&in=17&id=order-981";

  test("HTML, control characters and direction marks in names are shown as text", () => {
    const [first, second] = shop[queueList].queues;
    const queues = [
      { ...first, name: `${markup}\u202egnp.exe\u0007 ` },
      { ...second, name: "" },
    ];
    return visit("#/queues", { [queueList]: { queues } }, async page => {
      await waitForText(page, "(empty)");
      assert.match(
        await page.locator(".name").first().getAttribute("title"),
        /^<img src=x.*‹202e›gnp\.exe␇␣$/,
      );
      await page.locator(".table").press("Enter");
      await page.waitForURL(/#\/queue\?name=%3Cimg/);
      assert.equal(await page.evaluate(() => globalThis.injected), undefined);
    });
  });

  test("a payload keeps all digits, and a long one is shown in parts", () => {
    const data = `{"id":73314510714175488,"total":1299.90,"text":${JSON.stringify(markup + "x".repeat(2_000_000))}}`;
    const body = JSON.stringify({ ...shop["GET /api/v1/messages/*"], data: 0, payload: 0 }).replace(
      `"data":0`,
      `"data":${data}`,
    );
    return visit(messageUrl, { "GET /api/v1/messages/*": { status: 200, body } }, async page => {
      await waitForText(page, /"id": 73314510714175488,\s+"total": 1299\.90/);
      assert.ok((await page.locator(".json").textContent()).length <= 65_536);
      await click(page, "Show all 2 MB");
      assert.ok((await page.locator(".json").textContent()).length > 2_000_000);
      assert.equal(await page.evaluate(() => globalThis.injected), undefined);
    });
  });

  test("an object in a payload can be collapsed", () => {
    const data = { id: 7, lines: [{ sku: "a" }, null] };
    return visit(
      messageUrl,
      { "GET /api/v1/messages/*": { ...shop["GET /api/v1/messages/*"], data } },
      async page => {
        assert.equal(await page.locator(".json").textContent(), JSON.stringify(data, null, 2));
        await click(page, "2 items");
        assert.match(await page.locator(".json").textContent(), /"lines": \[ 2 items \]/);
      },
    );
  });
});

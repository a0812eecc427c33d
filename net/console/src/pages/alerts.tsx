// The broker's active alerts, most urgent first, and recent administrative events.
import { acknowledgementLock, acknowledgementPrefix } from "../actions/alerts";
import { toLockHolder } from "../actions/keys";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import { lockNamespace, useAlerts } from "../api/queries";
import type { Alert, ResponseOf } from "../api/types";
import { AlertList, NoAlerts } from "../components/alert-list";
import { Card, Loaded, PageHeader } from "../components/layout";
import { Badge, GroupName, MissingNodes, Name, severities, Time } from "../components/values";
import { formatCount, plural } from "../lib/format";
import { groupLink, queueLink } from "../lib/navigation";
import { display } from "../lib/text";

function RecentEvents() {
  const result = usePoll<ResponseOf<"listEvents">>(apiPath(["events"], { limit: 12 }), {
    intervalMs: 10_000,
  });
  return (
    <Card title="Recent events" flush>
      <Loaded result={result} label="Events">
        {({ events }) =>
          events.length ? (
            <ol class="timeline">
              {events.map(event => (
                <li>
                  <Time value={event.at} />
                  <span>
                    <Badge>{event.kind}</Badge>{" "}
                    {event.queue !== null && (
                      <a href={queueLink(event.queue)}>
                        <Name value={event.queue} maxLength={40} />
                      </a>
                    )}{" "}
                    {event.group &&
                      (event.kind === "flow" && event.queue !== null ? (
                        <a href={groupLink(event.group, event.queue)}>
                          <GroupName value={event.group} />
                        </a>
                      ) : (
                        <GroupName value={event.group} />
                      ))}{" "}
                    {event.text ? display(event.text, 320) : event.node !== null && `node ${event.node}`}
                    {event.who && <span class="muted"> by {display(event.who, 40)}</span>}
                  </span>
                </li>
              ))}
            </ol>
          ) : (
            <p class="card-empty">No events in the last 30 days.</p>
          )
        }
      </Loaded>
    </Card>
  );
}

export function AlertsPage() {
  const result = useAlerts(10_000, true);
  const locks = usePoll<ResponseOf<"listKeys">>(apiPath(["resources", "kv", "list"]), {
    intervalMs: 10_000,
    body: { namespace: lockNamespace, prefix: acknowledgementPrefix, limit: 100 },
  });
  const owners = new Map((locks.data?.rows ?? []).map(toLockHolder).map(({ name, owner }) => [name, owner]));
  const ownerOf = (alert: Alert) => owners.get(acknowledgementLock(alert));
  // An acknowledged alert moves to the end of its severity.
  const rank = (alert: Alert) => 2 * severities[alert.level].rank + (ownerOf(alert) ? 1 : 0);
  const { data } = result;
  return (
    <>
      <PageHeader
        title="Alerts"
        status={<MissingNodes nodes={data?.nodesMissing} />}
        summary={
          data &&
          `${plural(data.total, "active alert")} from ${plural(data.checks, "check")}` +
            (data.total > data.needs.length
              ? `; showing the ${formatCount(data.needs.length)} most urgent`
              : "")
        }
      />
      <Loaded result={result} label="Alerts">
        {alerts =>
          alerts.needs.length ? (
            <Card flush>
              <AlertList alerts={alerts.needs.toSorted((a, b) => rank(a) - rank(b))} ownerOf={ownerOf} />
            </Card>
          ) : (
            <NoAlerts alerts={alerts} />
          )
        }
      </Loaded>
      <RecentEvents />
    </>
  );
}

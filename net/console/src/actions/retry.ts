// Sends an action's requests so that a lost response does not make them take effect twice.
import { ApiError, randomUuid, send, type ApiRequest } from "../api/client";
import { sleep } from "../lib/clock";
import { stringifyExact } from "../lib/exact-json";
import { plural } from "../lib/format";
import { display } from "../lib/text";
import type { FindChange, Send } from "./action";

const idempotentRoutes = /^api\/v1\/(transaction|push|ack|kv|timers|locks)\b/;
/** Equal requests to these routes are further batches, so only the attempts of one share a key. */
const batchRoutes = /^api\/v1\/(dlq\/replay|jobs\/[^/]+\/retry)$/;
/** The broker does not fence these, so a lost attempt could follow its repeat. */
const nodeRoutes = /^api\/v1\/admin\/(backups|actors|groups)\b/;
/** The leader has not run a request that gets one of these statuses. */
const earlyRefusals = [403, 408, 429, 507];
const retryTimeoutMs = 30_000;
const minRetryDelayMs = 500;

/** A response was lost, and the retry was refused or found nothing to act on. */
export class UnconfirmedError extends Error {
  constructor(reason: string) {
    super(
      `The first response was lost, and the broker now says: ${reason}. The action may or may not have taken effect; check before you repeat it.`,
    );
  }
}

/** Throws unless a request may be repeated. */
async function checkRepeat(findChange: FindChange) {
  const change = await findChange().catch((error: unknown) => {
    if (error instanceof ApiError && error.isOutcomeUnknown) throw error;
    return error instanceof Error ? error.message : String(error);
  });
  if (change) throw new UnconfirmedError(change);
}

/** Returns a sender for one dialog. It uses the same Idempotency-Key for equal requests. */
export function retryingSender(onRetrying: (retrying: boolean) => void): Send {
  const keys = new Map<string, string>();
  const idempotencyKeyFor = ({ method, path, body }: ApiRequest) => {
    if (batchRoutes.test(path)) return randomUuid();
    if (method === "GET" || !idempotentRoutes.test(path)) return undefined;
    const identity = method + path + stringifyExact(body);
    if (!keys.has(identity)) keys.set(identity, randomUuid());
    return keys.get(identity);
  };
  return async <T>(request: ApiRequest, findChange?: FindChange) => {
    const deadline = Date.now() + retryTimeoutMs;
    const idempotencyKey = idempotencyKeyFor(request);
    const call = randomUuid();
    for (let number = 1; ; number++) {
      try {
        if (number > 1 && findChange) await checkRepeat(findChange);
        return await send<T>(request, { idempotencyKey, attempt: `${number};call=${call}` });
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        // The lost request may have removed the target, or it may never have existed.
        if (number > 1 && error.isNotFound) throw new UnconfirmedError(error.message);
        if (number > 1 && request.method !== "GET" && earlyRefusals.includes(error.status))
          throw new UnconfirmedError(error.message);
        const mayStillRun = ["", "unreachable", "timeout"].includes(error.code);
        if (mayStillRun && nodeRoutes.test(request.path)) throw error;
        if (!error.isOutcomeUnknown || Date.now() > deadline) throw error;
        onRetrying(true);
        await sleep(Math.max(minRetryDelayMs, error.retryAfterMs));
      } finally {
        onRetrying(false);
      }
    }
  };
}

/** Runs an action. If it fails after one of its writes has succeeded, the error says so. */
export async function reportingPartialFailure<T>(sender: Send, run: (send: Send) => Promise<T>) {
  let writes = 0;
  try {
    return await run(async <Body>(request: ApiRequest, findChange?: FindChange) => {
      const response = await sender<Body>(request, findChange);
      if (request.method !== "GET") ++writes;
      return response;
    });
  } catch (error) {
    if (!writes) throw error;
    throw new Error(
      `The action is partly done: ${plural(writes, "request")} succeeded, and the next one failed. ${describeError(error)}`,
      { cause: error },
    );
  }
}

export function describeError(error: unknown) {
  const message = display(error instanceof Error ? error.message : String(error));
  if (!(error instanceof ApiError)) return message;
  if (error.isOutcomeUnknown) return `${message} The outcome is unknown; check before you try again.`;
  return error.code ? `${message} (${error.code})` : message;
}

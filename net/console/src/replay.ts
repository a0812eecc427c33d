// Replays go only to the group whose dead letter it is, where the cluster can do that.
import { Refused, type Call } from "./api";

/// The same replay, restricted to the dead letter's own group.
export const toOwnGroup = (call: Call): Call =>
  call.path.endsWith("/retry")
    ? { ...call, path: `${call.path}?deliverTo=group` }
    : { ...call, body: { ...(call.body as object | undefined), deliverTo: "group" } };

/// Sends replays. A cluster with older members rejects `deliverTo` and writes
/// nothing; from then on the copies go to every group.
export class Replayer {
  toAll = false;
  constructor(private readonly send: <T>(call: Call) => Promise<T>) {}

  async replay<T>(call: Call): Promise<T> {
    if (!this.toAll)
      try {
        return await this.send<T>(toOwnGroup(call));
      } catch (why) {
        if (!(why instanceof Refused && why.status === 409 && why.code === "cluster_version")) throw why;
        this.toAll = true;
      }
    return this.send<T>(call);
  }

  /// To append to the outcome.
  get note() {
    return this.toAll ? " Every group of the queue got them, because the cluster is not fully upgraded." : "";
  }
}

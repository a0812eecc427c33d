// Replays dead letters to their own consumer group only, if the cluster supports that.
import { ApiError, type ApiRequest } from "../api/client";
import type { Send } from "./action";

/** The same replay, restricted to the dead letter's own group. */
export const toOwnGroup = (request: ApiRequest): ApiRequest => ({
  ...request,
  body: { ...(request.body as object | undefined), deliverTo: "group" },
});

/**
 * A cluster with older members rejects `deliverTo` and writes nothing. From then on the replayer
 * sends the copies to every group.
 */
export class Replayer {
  private toAllGroups = false;
  constructor(private readonly send: Send) {}

  async replay<T>(request: ApiRequest): Promise<T> {
    if (!this.toAllGroups)
      try {
        return await this.send<T>(toOwnGroup(request));
      } catch (error) {
        if (!(error instanceof ApiError && error.status === 409 && error.code === "cluster_version"))
          throw error;
        this.toAllGroups = true;
      }
    return this.send<T>(request);
  }

  /** A sentence to append to the outcome, or "". */
  get note() {
    return this.toAllGroups
      ? " Every group of the queue received them, because the cluster is not fully upgraded."
      : "";
  }
}

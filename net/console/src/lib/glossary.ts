// Definitions of the console's terms, shown as tooltips and in the help dialog.
export const glossary = {
  pending: "Stored messages that at least one consumer group has not consumed, or that no group reads.",
  processing: "Messages that are leased to a worker.",
  "acked or skipped":
    "The group's cursor has passed the message. A purge, a seek, a filter or a cancellation may have skipped it, so it may not have been processed.",
  lag: "Messages that a consumer group has not consumed.",
  "dead letter": "A copy of a message that a consumer group failed to process.",
  stored:
    "The payloads, ids and headers that count towards a size limit, including consumed ones until they are erased.",
  bottleneck: "The consumer group that holds up the pipeline most.",
};

/**
 * The time limit of one attempt of a new or starting replica to catch up with its leader. An attempt
 * that expires discards the leader's answer, so the limit must exceed two round trips between
 * overloaded nodes.
 */
export const catchUpTimeoutMs = 10_000;

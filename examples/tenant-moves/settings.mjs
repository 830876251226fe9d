const { env } = process;

export const connection = {
  servers: (env.NATS_URL ?? 'nats://127.0.0.1:4222').split(','),
  namespace: env.METAD_NAMESPACE ?? 'prod',
};

/** A router that is cut off serves for this long, and delays a move by as much. */
export const maxStaleMs = Number(env.MAX_STALE_MS ?? 2_000);

/** The address of a customer's data in a cell. */
export const addressOf = (cell, customer) =>
  `${env.CELLS_URL ?? 'http://127.0.0.1:4000'}/${cell}/${encodeURIComponent(customer)}`;

export const servers = (process.env.NATS_URL ?? 'nats://127.0.0.1:4222').split(',');
export const namespace = process.env.METAD_NAMESPACE ?? 'prod';
export const databaseUrl = process.env.DATABASE_URL ?? 'postgres://127.0.0.1:5432/metad';

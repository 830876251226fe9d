import { Client, credentials } from '@grpc/grpc-js';
import { bytesField } from './protobuf.js';

const PREFIX = 'placements/';
/** The first key after all keys with the prefix. */
const PREFIX_END = 'placements0';
const asIs = (bytes: Buffer): Buffer => bytes;

interface EtcdPlacements {
  /** Stores placements as JSON, in one `Txn`. etcd accepts up to 128. */
  put(placements: readonly { readonly tenantId: string }[]): Promise<unknown>;
  /** Reads all placements with one `Range`, and parses them into a map. */
  load(): Promise<Map<string, unknown>>;
  close(): void;
}

export async function connectEtcdPlacements(url: string): Promise<EtcdPlacements> {
  const client = new Client(new URL(url).host, credentials.createInsecure(), {
    'grpc.max_receive_message_length': -1,
  });
  const call = (method: string, ...fields: Buffer[]): Promise<Buffer> =>
    new Promise((resolve, reject) => {
      const path = `/etcdserverpb.KV/${method}`;
      client.makeUnaryRequest(path, asIs, asIs, Buffer.concat(fields), (error, reply) =>
        reply ? resolve(reply) : reject(error ?? new Error(`etcd did not answer ${method}`)),
      );
    });
  // This read of a missing key opens the connection.
  await call('Range', bytesField(1, PREFIX));
  return {
    put: (placements) => call('Txn', ...placements.map(putOperation)),
    load: async () =>
      parseRange(await call('Range', bytesField(1, PREFIX), bytesField(2, PREFIX_END))),
    close: () => client.close(),
  };
}

function putOperation(placement: { readonly tenantId: string }): Buffer {
  const key = bytesField(1, PREFIX + placement.tenantId);
  const put = Buffer.concat([key, bytesField(2, JSON.stringify(placement))]);
  return bytesField(2, bytesField(2, put));
}

/** Parses a `RangeResponse` in one pass. `parseFields` would be slower than a generated decoder. */
function parseRange(reply: Buffer): Map<string, unknown> {
  const placements = new Map<string, unknown>();
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = reply[at] ?? 0;
      at += 1;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  };
  let key = '';
  let pairEnd = 0;
  while (at < reply.length) {
    const isInPair = at < pairEnd;
    const tag = varint();
    const length = varint();
    if (tag % 8 === 0) continue;
    const field = tag >> 3;
    if (!isInPair && field === 2) {
      pairEnd = at + length;
      continue;
    }
    if (isInPair && field === 1) key = reply.toString('utf8', at + PREFIX.length, at + length);
    if (isInPair && field === 5)
      placements.set(key, JSON.parse(reply.toString('utf8', at, at + length)));
    at += length;
  }
  return placements;
}

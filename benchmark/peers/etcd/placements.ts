import { connect } from 'node:http2';
import { Client, credentials } from '@grpc/grpc-js';
import { bytesField, grpcFrame } from './protobuf.js';

const PREFIX = 'placements/';
/** The first key after all keys with the prefix. */
const PREFIX_END = 'placements0';
const RANGE = Buffer.concat([bytesField(1, PREFIX), bytesField(2, PREFIX_END)]);
const asIs = (bytes: Buffer): Buffer => bytes;

type OnPlacement = (key: string, placement: unknown) => void;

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
    load: async () => {
      const placements = new Map<string, unknown>();
      parsePairs(
        await call('Range', RANGE),
        (key, placement) => void placements.set(key, placement),
      );
      return placements;
    },
    close: () => client.close(),
  };
}

/** Watches all placements on a new connection, without a gRPC library. Resolves once the watch is open. */
export function watchEtcdPlacements(url: string, onPlacement: OnPlacement): Promise<void> {
  const stream = connect(url).request({
    ':method': 'POST',
    ':path': '/etcdserverpb.Watch/Watch',
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  stream.write(grpcFrame(bytesField(1, RANGE)));
  let rest: Buffer = Buffer.alloc(0);
  stream.on('data', (chunk: Buffer) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= 5) {
      const end = 5 + rest.readUInt32BE(1);
      if (rest.length < end) return;
      parsePairs(rest.subarray(5, end), onPlacement);
      rest = rest.subarray(end);
    }
  });
  return new Promise((resolve) => stream.once('data', () => resolve()));
}

function putOperation(placement: { readonly tenantId: string }): Buffer {
  const key = bytesField(1, PREFIX + placement.tenantId);
  const put = Buffer.concat([key, bytesField(2, JSON.stringify(placement))]);
  return bytesField(2, bytesField(2, put));
}

/** Parses a `RangeResponse` or a `WatchResponse` in one pass. `parseFields` would be slower than a generated decoder. */
function parsePairs(reply: Buffer, onPlacement: OnPlacement): void {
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
    // An event of a watch has its pair in the same field as a range has.
    if (!isInPair && field === 11) continue;
    if (!isInPair && field === 2) {
      pairEnd = at + length;
      continue;
    }
    if (isInPair && field === 1) key = reply.toString('utf8', at + PREFIX.length, at + length);
    if (isInPair && field === 5)
      onPlacement(key, JSON.parse(reply.toString('utf8', at, at + length)));
    at += length;
  }
}

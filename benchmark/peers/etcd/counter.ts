import { Client, credentials } from '@grpc/grpc-js';
import { bytesField, parseFields, varintField } from './protobuf.js';

const KEY = bytesField(1, 'bench/counter');
/** The value of `Compare.target` that selects the revision of a key's last change. */
const MOD_REVISION = 2;
const asIs = (bytes: Buffer): Buffer => bytes;

interface Counted {
  readonly count: number;
  readonly revision: number;
}

export interface EtcdCounter {
  /** Reads the counter, and repeats a compare-and-swap until it has added 1. */
  increment(): Promise<void>;
  read(): Promise<number>;
  close(): void;
}

/** A failed comparison returns the current value, so that a retry needs no read of its own. */
export function connectEtcdCounter(url: string): EtcdCounter {
  const client = new Client(new URL(url).host, credentials.createInsecure());
  const call = (method: string, ...fields: Buffer[]): Promise<Buffer> =>
    new Promise((resolve, reject) => {
      const path = `/etcdserverpb.KV/${method}`;
      client.makeUnaryRequest(path, asIs, asIs, Buffer.concat(fields), (error, reply) =>
        reply ? resolve(reply) : reject(error ?? new Error(`etcd did not answer ${method}`)),
      );
    });
  const read = async (): Promise<Counted> => parseRange(await call('Range', KEY));
  return {
    increment: async () => {
      for (let known = await read(); ;) {
        const reply = parseFields(await call('Txn', ...compareAndSwap(known)));
        if (reply.get(2) === 1n) return;
        known = parseRange(parseFields(reply.get(3) as Buffer).get(1) as Buffer);
      }
    },
    read: async () => (await read()).count,
    close: () => client.close(),
  };
}

/** Encodes the fields `compare`, `success` and `failure` of a `TxnRequest`. */
function compareAndSwap({ count, revision }: Counted): Buffer[] {
  const compare = [
    varintField(2, MOD_REVISION),
    bytesField(3, 'bench/counter'),
    varintField(6, revision),
  ];
  const put = Buffer.concat([KEY, bytesField(2, String(count + 1))]);
  return [
    bytesField(1, Buffer.concat(compare)),
    bytesField(2, bytesField(2, put)),
    bytesField(3, bytesField(1, KEY)),
  ];
}

/** Parses a `RangeResponse`. A missing key has the revision 0. */
function parseRange(response: Buffer): Counted {
  const pair = parseFields(response).get(2) as Buffer | undefined;
  if (pair === undefined) return { count: 0, revision: 0 };
  const fields = parseFields(pair);
  return { count: Number(String(fields.get(5))), revision: Number(fields.get(3)) };
}

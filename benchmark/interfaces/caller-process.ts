/** Runs each `Round` that it reads through the interface that its argument names, and prints the result. */
import { createInterface } from 'node:readline';
import { NODE_INTERFACES, type Calls, type NodeInterface } from './node-interfaces.js';
import { cellOf, moveOf, pageItems, tenantOf } from './workload.js';
import type { Move, Operation, Round, RoundResult } from './workload.js';

interface Placement {
  readonly data: Readonly<Record<'tenant' | 'cell', string>>;
}

interface Reply {
  readonly item?: Placement;
  readonly items?: readonly Placement[];
  readonly outcome?: string;
  readonly record?: Placement;
}

/** Makes one call, and throws if its reply is wrong. `take` returns the next unused number. */
type CheckedCall = (calls: Calls, take: () => number, placements: number) => Promise<void>;

function check(reply: unknown, isRight: (reply: Reply) => boolean): void {
  if (!isRight(reply as Reply)) throw new Error(`wrong reply: ${JSON.stringify(reply)}`);
}

/** The reply to a transaction has the record of its last step. The reply to a retry may have no record. */
const checkMove = (reply: unknown, { tenant, to }: Move): void =>
  check(reply, ({ outcome, record }) =>
    outcome === 'applied'
      ? record?.data.tenant === tenant && record.data.cell === to
      : outcome === 'duplicate',
  );

const CHECKED_CALLS: Record<Operation, CheckedCall> = {
  lookup: async (calls, take, placements) => {
    const tenant = tenantOf(take(), placements);
    check(await calls.lookup(tenant), ({ item }) => item?.data.tenant === tenant);
  },
  list: async (calls, take, placements) => {
    const cell = cellOf(take(), placements);
    check(
      await calls.list(cell),
      ({ items }) => items?.length === pageItems && items.every(({ data }) => data.cell === cell),
    );
  },
  write: async (calls, take, placements) => {
    const move = moveOf(take(), placements);
    checkMove(await calls.write(move), move);
  },
  transaction: async (calls, take, placements) => {
    const moves = [moveOf(take(), placements), moveOf(take(), placements)] as const;
    checkMove(await calls.transaction(moves), moves[1]);
  },
};

async function run(calls: Calls, round: Round): Promise<RoundResult> {
  const call = CHECKED_CALLS[round.operation];
  let [next, count] = [round.first, 0];
  const take = (): number => next++;
  const startedAt = performance.now();
  const callRepeatedly = async (): Promise<void> => {
    for (; performance.now() - startedAt < round.ms; count += 1)
      await call(calls, take, round.placements);
  };
  await Promise.all(Array.from({ length: round.callers }, callRepeatedly));
  return { calls: count, ms: performance.now() - startedAt, next };
}

const connect = NODE_INTERFACES[process.argv[2] as NodeInterface];
const clusters = new Map<string, Calls>();
for await (const line of createInterface({ input: process.stdin })) {
  const round = JSON.parse(line) as Round;
  const calls = clusters.get(round.natsUrl) ?? (await connect(round));
  clusters.set(round.natsUrl, calls);
  console.log(JSON.stringify(await run(calls, round)));
}
process.exit();

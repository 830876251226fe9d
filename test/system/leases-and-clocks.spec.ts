import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually, patienceMs } from '../fixtures/eventually.js';
import { TestCluster } from '../fixtures/cluster/test-cluster.js';

// The wall clock of n1 is two days ahead from startup.
const WRONG = `if (process.env.METAD_NODE === 'n1') {
  const { now } = Date;
  Date.now = () => now() + ${2 * 86_400_000};
}`;
const HOUR_MS = 3_600_000;

interface Reply {
  readonly error?: { readonly code: string; readonly retryable: boolean; readonly message: string };
  readonly outcome?: string;
  readonly record?: { readonly updatedAt: string };
  readonly leader?: string;
  readonly agreed?: number;
}

describe('a cluster of real nodes in which one clock is two days ahead', () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    const env = {
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(WRONG)}`,
    };
    cluster = await TestCluster.start({ nodes: 3, partitions: 1, env });
  });

  afterAll(async () => {
    await cluster?.close();
  });

  async function ask(subject: string, body: object): Promise<Reply> {
    const options = { timeout: patienceMs };
    return (
      await cluster.nats.request(
        `${cluster.broker.prefix}.${subject}`,
        JSON.stringify(body),
        options,
      )
    ).json<Reply>();
  }

  /** Sends a command, and retries while the reply is a retryable error. */
  function send(command: string, data: object, more: object = {}): Promise<Reply> {
    const body = { commandId: crypto.randomUUID(), data, ...more };
    return eventually(`${command} is decided`, async () => {
      const reply = await ask(`cmd.prod.${command}`, body);
      return reply.error?.retryable === true ? null : reply;
    });
  }

  const transferTo = (to: string) => ask('admin.n2.partition.transfer', { partition: 1, to });

  it('accepts deadlines and writes the right time, whichever node leads', async () => {
    await eventually('n1 knows the time of the others', async () => {
      return (await ask('admin.n1.node.clock', {})).agreed ?? null;
    });
    await transferTo('n1');
    const deadline = new Date(Date.now() + HOUR_MS).toISOString();
    const reply = await send('PlaceTenant', { tenantId: 'acme', cell: 'eu' }, { deadline });
    expect(reply).toMatchObject({ outcome: 'applied' });
    expect(Math.abs(Date.parse(reply.record?.updatedAt ?? '') - Date.now())).toBeLessThan(HOUR_MS);
  });

  it('stops giving that node the lead, and names the cause', async () => {
    const error = await eventually('a transfer to n1 is rejected', async () => {
      const { error: found } = await transferTo('n1');
      return found?.message.includes('accepts no leadership') === true ? found : null;
    });
    expect(error.message).toContain('its clock is wrong');
  });

  it('ends a lease that nobody renews while the leadership keeps moving', async () => {
    const lock = { tenantId: 'acme', resourceId: 'lock' };
    await send('AssignResource', { ...lock, node: 'n1' });
    const claim = (owner: string) => send('ClaimOwnership', { ...lock, owner, ttlMs: 2_000 });
    expect(await claim('a')).toMatchObject({ outcome: 'applied' });
    let moves = 0;
    await eventually('another owner gets the lock', async () => {
      moves += 1;
      await transferTo(moves % 2 === 0 ? 'n2' : 'n3');
      return (await claim('b')).outcome === 'applied' ? true : null;
    });
  });
});

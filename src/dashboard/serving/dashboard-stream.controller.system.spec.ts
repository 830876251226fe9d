import { EventEmitter } from 'node:events';
import { describe, expect, it } from '@jest/globals';
import type { Response } from 'express';
import type { Logger } from '../../common/logger.js';
import type { ClusterStatusSnapshot } from '../cluster/snapshot.js';
import {
  DashboardStreamController,
  dashboardConnectionsMax,
} from './dashboard-stream.controller.js';

const snapshot: ClusterStatusSnapshot = {
  at: 1,
  by: 'n1',
  cluster: 'c',
  nodes: [],
  comers: [],
  projections: [],
  jobs: [],
  committedRate: null,
  partitions: [],
  commands: [],
};

class FakeResponse extends EventEmitter {
  readonly events: string[] = [];
  readonly removed: unknown[] = [];
  writableNeedDrain = false;
  status = () => this;
  setHeader = () => this;
  flushHeaders = () => undefined;
  write = (text: string) => {
    this.events.push(/event: (\w+)/.exec(text)?.[1] ?? '');
    this.removed.push(/"removedPartitions":\[(\d*)/.exec(text)?.[1]);
  };
  end = (text: string) => this.write(text);
}

/**
 * Polls run when the test advances the clock. Each returns one partition with the poll's number.
 */
function hub() {
  const strikes: (() => void)[] = [];
  let looks = 0;
  let forgotten = 0;
  const look = async () => {
    looks += 1;
    const nobody = { leader: null, term: 1, commit: 1, voters: [], learners: [] };
    const partitions = [{ partition: looks, ...nobody, replicas: [], problems: [] }];
    return { ...snapshot, partitions };
  };
  const viewers = new DashboardStreamController(
    { look, forget: () => (forgotten += 1) },
    {
      now: () => 0,
      monotonic: () => 0,
      after: (_ms, done) => (strikes.push(done), () => undefined),
    },
    {
      warn: ({ err }: { err: Error }) => {
        throw err;
      },
    } as unknown as Logger,
  );
  const add = () => {
    const response = new FakeResponse();
    viewers.add(response as unknown as Response);
    return response;
  };
  const settle = () => new Promise((resolve) => setImmediate(resolve));
  const strike = async () => {
    strikes.shift()?.();
    await settle();
  };
  return { viewers, add, strike, settle, looks: () => looks, forgotten: () => forgotten };
}

describe('viewers', () => {
  it('share one poll per second, and get a snapshot followed by deltas', async () => {
    const { add, strike, settle, looks } = hub();
    const first = add();
    await settle();
    const second = add();
    await strike();
    expect(first.events).toEqual(['snapshot', 'delta']);
    expect(second.events).toEqual(['snapshot', 'delta']);
    expect(looks()).toBe(2);
  });

  it('cause no polling after the last one has left', async () => {
    const { add, strike, settle, looks, forgotten } = hub();
    const response = add();
    await settle();
    response.emit('close');
    await strike();
    await strike();
    expect([looks(), forgotten()]).toEqual([1, 1]);
  });

  it('that read slowly receive the missed changes when they catch up', async () => {
    const { add, strike, settle } = hub();
    const slow = add();
    await settle();
    slow.writableNeedDrain = true;
    await strike();
    slow.writableNeedDrain = false;
    await strike();
    await strike();
    expect(slow.events).toEqual(['snapshot', 'delta', 'delta']);
    expect(slow.removed).toEqual(['', '1', '3']);
  });

  it('are refused beyond the limit, and while the node stops', async () => {
    const { viewers, add } = hub();
    const all = Array.from({ length: dashboardConnectionsMax }, add);
    expect(add).toThrow(`${dashboardConnectionsMax} dashboards are already open`);
    viewers.onModuleDestroy();
    expect(all[0]?.events.at(-1)).toBe('closing');
    expect(add).toThrow('stopping');
  });
});

// Directed scenarios for the races that a random history would rarely meet, or would not notice.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { ModelRunner } from '../../../../../libs/client/src/read-model/model-runner.js';
import { TableFeed } from '../../../../../libs/client/src/read-model/table-feed.js';
import { patch } from '../../../../fixtures/patch.js';
import { useWorlds, type ModelWorld } from './model-world.js';

const openWorld = useWorlds();
/** With this backoff, no standby or other long delay ends during a test. */
const endless = { capMs: 36_000_000 };

afterEach(() => void jest.restoreAllMocks());

async function startOne(options?): Promise<ModelWorld> {
  const world = await openWorld(options);
  await world.put('a');
  world.start();
  await world.ready(0);
  return world;
}

const untilLogged = (world: ModelWorld, pattern: RegExp) =>
  world.until(`${pattern} is logged`, () => world.errors.some((text) => pattern.test(text)));

describe('an instance that stands by', () => {
  it('has closed its watch', async () => {
    const watches = [];
    patch(MetadClient, 'watch', (_client, watch, filter, options) => {
      const opened = watch(filter, options);
      if (options.kinds?.length > 0) watches.push(opened);
      return opened;
    });
    const countOpen = (): number => watches.filter(({ ended }) => !ended).length;
    const world = await startOne(endless);
    await world.until('the build has ended', () => countOpen() === 1);
    world.start();
    await world.until('both instances watch', () => countOpen() === 2);
    await world.put('a');
    await world.until('only one instance watches', () => countOpen() === 1);
    await world.settle();
  });

  it('does not report the failure after which the other instance went on', async () => {
    const world = await startOne(endless);
    const second = world.start();
    await world.ready(1);
    world.faultOf = (statement, _earlier, instance) =>
      instance === second && statement.endsWith('FOR UPDATE') ? 'reject' : null;
    // The second instance may not be watching yet, or may stand by before it has failed.
    await world.until('the second instance has failed', async () => {
      await world.waitFor(0, await world.put('a'));
      second.handle['running'].runner['live'].forceProgress();
      return world.errors.some((text) => text.includes('checkpoint store'));
    });
    world.faultOf = () => null;
    await world.untilState('following');
  });
});

describe('live tables that cannot follow the log', () => {
  it('are noticed at once, also while a batch is being applied', async () => {
    const world = await startOne(endless);
    const restore = () => world.backup()();
    world.afterEvent = () => ((world.afterEvent = () => null), restore());
    await world.put('a');
    await world.until('the rebuild is applied', () => {
      return world.oracle.ageOf(world.reader.latest.position) === 1;
    });
    expect(world.reader.latest.rows).toEqual({ 'trail a': '+1$1 +2$1', 'slot a': '2' });
  });

  it('do not report the failure at an event that a restore has removed', async () => {
    const world = await startOne();
    const restore = world.backup();
    await world.waitFor(0, await world.put('a'));
    world.afterEvent = ({ change }) => change.id === 'b' && Promise.reject(new Error('not b'));
    await world.put('b');
    await world.untilState('failing');
    await restore();
    world.instances[0].pool.kill();
    await world.untilState('waiting');
  });

  it('are resumed although a handler of their rebuild does not return', async () => {
    const world = await startOne();
    const restore = world.backup();
    await world.waitFor(0, await world.put('a'));
    let release;
    world.afterEvent = () => new Promise((resolve) => (release = resolve));
    await restore();
    await world.until('the rebuild calls the handler', () => release !== undefined);
    world.afterEvent = () => null;
    await world.resume(0);
    release();
    await world.settle();
    expect(world.reader.latest.rows['trail a']).toBe('+1$1 +2$1');
  });

  it('are waiting again when an outage of the database has ended', async () => {
    const world = await startOne();
    const restore = world.backup();
    await world.waitFor(0, await world.put('a'));
    await restore();
    await world.untilState('waiting');
    world.faultOf = () => 'reject';
    await untilLogged(world, /^read model disks failed \(attempt/);
    world.faultOf = () => null;
    await world.untilState('waiting');
  });
});

describe('the feed of a job', () => {
  it('does not begin its snapshot again because of a state that was read before it began', async () => {
    let earliest;
    let snapshots = 0;
    patch(TableFeed, 'observe', (_feed, observe, state) => observe(((earliest ??= state), state)));
    patch(TableFeed, 'onSaved', (feed, onSaved, row, before) => {
      onSaved(row, before);
      if (row.generation !== before.generation && (snapshots += 1) === 1) feed.observe(earliest);
    });
    await startOne();
    expect(snapshots).toBe(1);
  });

  /** Returns a model whose job has ended, in an instance whose runner has not noticed that. */
  async function endJobUnnoticed(): Promise<ModelWorld> {
    const world = await startOne();
    await world.trim();
    await world.runJob(0, 'rebuild');
    patch(ModelRunner, 'alignFeeds', () => Promise.resolve());
    await world.cancel(0);
    await world.putNote();
    await untilLogged(world, /the job of read model disks/);
    jest.restoreAllMocks();
    return world;
  }

  it('does not mistake the end of the job for a loss of data', async () => {
    const world = await endJobUnnoticed();
    expect(world.warnings.filter((text) => !text.includes('is waiting'))).toEqual([]);
  });

  it('does not begin again after the job has ended', async () => {
    const world = await endJobUnnoticed();
    expect(world.errors.filter((text) => !text.includes('the job has ended'))).toEqual([]);
    await world.settle();
  });
});

import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import {
  AppliedLog,
  appendWorkload,
  partitionsUpTo,
} from '../../../fixtures/projection/applied-log.js';
import { eventually, patienceFor } from '../../../fixtures/eventually.js';
import { FailingProxy } from '../../../fixtures/projection/failing-proxy.js';
import { ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { schemaName } from '../../../fixtures/projection/projection-schema.js';
import { testSeed } from '../../../fixtures/share.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// A leader dies between two statements of a batch, and another node continues from its checkpoints.
// The test repeats this with a new leader each time.
//
//     KILLS=200 npx jest test/system/projection/schema/take-over.long.spec.ts

const kills = Number(process.env['KILLS'] ?? 20);
const random = seededRandom(testSeed);
/** Number of database messages in a batch that writes every table, including other traffic. */
const messagesMax = 25;

let postgres: TestDatabase;
const ends: (() => Promise<unknown>)[] = [];

beforeAll(async () => {
  postgres = await openTestDatabase();
});
afterAll(() => postgres.close());
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
});

it(
  `the rows match the log after ${kills} takeovers in the middle of a batch`,
  async () => {
    const schema = schemaName();
    const log = new AppliedLog(partitionsUpTo(4));
    let leader = 'n0';
    const begin = (node: string, url: string): ProjectedNode => {
      const made = new ProjectedNode({ url, schema, log, node, leaderOf: () => leader });
      ends.push(() => made.stop());
      return made;
    };
    const witness = begin('witness', postgres.url);
    let seed = 0;
    const work = (writer: ProjectedNode): void => {
      appendWorkload(log, (seed += 1), 30);
      for (const node of [writer, witness]) node.catchUp();
    };
    for (let kill = 0; kill < kills; kill += 1) {
      const link = await FailingProxy.before(postgres.url);
      const writer = begin(`n${kill}`, link.url);
      await writer.settled();
      leader = `n${kill}`;
      work(writer);
      link.endAfter(random.below(messagesMax));
      await eventually('it has died', () => {
        if (!link.isOver) work(writer);
        return link.isOver;
      });
      leader = 'witness';
      await witness.settled();
      await writer.stop();
      await link.close();
    }
    await witness.proven();
    const logged = await Promise.all(log.partitions.map((one) => log.read(one, 0 as never, 1e9)));
    const changes = logged.flat().flatMap((entry) => entry.changes).length;
    expect(await witness.sql('SELECT count(*)::int AS n FROM history')).toEqual([{ n: changes }]);
  },
  patienceFor(kills),
);

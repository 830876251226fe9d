// What TypeORM's log shows of a read model.
import { beforeEach, expect, it } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { billModel, leave, use } from './bill-model.js';
import { historyModel, recordsModel, untilState, useModelRig } from './model-rig.js';

const rig = useModelRig();
let statements: string[];
let failures: string[];
const typeOrm = {
  logger: {
    logQuery: (sql: string) => statements.push(sql),
    logQueryError: (error: Error, sql: string) => failures.push(`${sql}: ${error.message}`),
    logQuerySlow() {},
    logSchemaBuild() {},
    logMigration() {},
    log() {},
  },
};

beforeEach(() => void ([statements, failures] = [[], []]));

/** Resolves when the instance has read its state a further `count` times. */
async function untilPolled(handle, count: number): Promise<void> {
  const { store } = await handle.start();
  const read = store.read.bind(store);
  let polls = 0;
  store.read = () => read().finally(() => (polls += 1));
  await eventually('the model has polled', () => polls >= count);
}

it.each([
  ['history', historyModel],
  ['records', recordsModel],
])('has nothing of an idle %s model, also while its checkpoint moves', async (_needs, model) => {
  await rig.assign('a@1');
  const first = await rig.start(model(), { typeOrm });
  await first.ready();
  const second = await rig.start(model(), { typeOrm });
  await untilState(second, 'following');
  await Promise.all([untilPolled(first, 3), untilPolled(second, 3)]);
  statements = [];

  await second.waitFor(await use(rig.client, 'n1', 'other'));
  await untilState(first, 'following');
  await Promise.all([untilPolled(first, 5), untilPolled(second, 5)]);
  expect([statements, failures]).toEqual([[], []]);
});

it("has a handler's statements, with their transaction", async () => {
  const bill = await rig.start(billModel(), { typeOrm });
  await bill.ready();
  await untilPolled(bill, 3);
  statements = [];
  await bill.waitFor(await use(rig.client, 'n1', 'c0'));
  expect([statements[0], statements.at(-1)]).toEqual(['START TRANSACTION', 'COMMIT']);
  expect(statements).toContainEqual(expect.stringMatching(/^INSERT INTO "bill_v1"."line"/));

  await leave(rig.client, 'c0');
  await rig.memory.erase({ namespace: 'c0' });
  await eventually('the SQL of the manager is logged', () =>
    statements.some((sql) => sql.startsWith('DELETE FROM "bill_v1"."line" WHERE "namespace"')),
  );
});

it('has a poll that fails', async () => {
  await (await rig.start(historyModel(), { typeOrm })).ready();
  await rig.sql('ALTER TABLE moves_v1.metad_state RENAME state TO other');
  await eventually('the error is logged', () =>
    failures.some((text) => /^SELECT name, state FROM.*"state" does not exist/.test(text)),
  );
});

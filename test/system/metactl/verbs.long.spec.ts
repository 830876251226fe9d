import { afterAll, beforeAll } from '@jest/globals';
import { kindsChapter } from './verbs/kinds.js';
import { nodesChapter } from './verbs/nodes.js';
import { Operator } from './verbs/operator.js';
import { projectionsChapter } from './verbs/projections.js';
import { recordsChapter } from './verbs/records.js';

// Runs metactl subcommands against three real nodes, and checks their output, their exit codes and
// the nodes' health probes.

let operator: Operator;

beforeAll(async () => {
  operator = await Operator.start();
  const ids = Array.from({ length: 40 }, (_, at) => `db-${at}`);
  await Promise.all(ids.map((id, at) => operator.assign(id, `node-${at % 3}`)));
  await operator.cluster.settled();
});

afterAll(() => operator.stop());

const here = (): Operator => operator;
projectionsChapter(here);
recordsChapter(here);
kindsChapter(here);
nodesChapter(here);

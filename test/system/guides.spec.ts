import { afterAll, beforeAll, it } from '@jest/globals';
import { GuideCluster } from '../fixtures/cli/readers-cluster.js';
import { expectGuideOutput } from '../fixtures/cli/typed-guide.js';

// The guides are typed, one after the other, as a reader would on a cluster of `npm start`; what
// they say that it prints, it prints.

/** In this order: versions count on from one to the next. */
const GUIDES = [
  'README.md',
  ...[
    'placement',
    'locks-and-elections',
    'discovery',
    'shards-and-routes',
    'custom-kinds',
    'import-and-export',
  ].map((name) => `docs/guides/${name}.md`),
];

const cluster = new GuideCluster();

beforeAll(() => cluster.start());
afterAll(() => cluster.close());

it.each(GUIDES)('%s: every command prints what is shown', (name) =>
  expectGuideOutput(name, cluster.shell(), cluster.http),
);

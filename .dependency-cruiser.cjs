/** The import rules of the repository. `npm run check` enforces them. */
const lib = (name) => `^libs/${name}/`;
const SPEC = '\\.spec\\.ts$';
/** The files through which a library may be imported. */
const LIBRARY_ENTRY =
  '^libs/[^/]+/src/((testing|rules|queries|projections|custom|requests)/)?index\\.ts$';

/** The folders of `src`, from the top layer down. */
const SOURCE_LAYERS = [
  ['cli'],
  ['node', 'application', 'audit', 'dashboard'],
  ['http'],
  ['watch'],
  ['query', 'admin'],
  ['command', 'projection'],
  ['consensus'],
  ['transport'],
  ['auth', 'limits', 'events', 'backup'],
  ['common'],
  ['config'],
  ['telemetry'],
];

/** The libraries, from the top layer down. */
const LIBRARY_LAYERS = [
  ['client'],
  ['state-machine'],
  ['kinds'],
  ['projection'],
  ['eventsourcing', 'raft'],
  ['contract'],
  ['foundation'],
];

/** Returns one rule per folder of `root`, which lets it import only from lower layers. */
const layerRules = (root, layers) =>
  layers.flatMap((layer, depth) =>
    layer.map((folder) => ({
      name: `${root}-${folder}-imports-lower-layers-only`,
      comment: 'A folder imports neither from a higher layer nor from its own layer.',
      severity: 'error',
      from: { path: `^${root}/${folder}/`, pathNot: SPEC },
      to: {
        path: [
          `^${root}/[^/]+\\.ts$`,
          ...layers
            .slice(0, depth + 1)
            .flat()
            .filter((other) => other !== folder)
            .map((other) => `^${root}/${other}/`),
        ],
      },
    })),
  );

module.exports = {
  forbidden: [
    ...layerRules('src', SOURCE_LAYERS),
    ...layerRules('libs', LIBRARY_LAYERS),
    {
      name: 'the-product-knows-no-tools',
      comment: 'The development cluster starts the product, not the other way round.',
      severity: 'error',
      from: { path: '^(src|libs)/', pathNot: '^libs/client/build\\.mjs$' },
      to: { path: '^tools/' },
    },
    {
      name: 'no-cycles',
      comment: 'A cycle means that two files are one concept, or that a port is missing.',
      severity: 'error',
      from: { pathNot: 'node_modules' },
      to: { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } },
    },
    {
      name: 'foundation-imports-nothing',
      comment: 'Everything rests on foundation; it rests on nothing.',
      severity: 'error',
      from: { path: lib('foundation'), pathNot: SPEC },
      to: { pathNot: lib('foundation') },
    },
    {
      name: 'core-is-pure',
      comment: 'The consensus core sees foundation alone: no Node, Nest, NATS, storage or driver.',
      severity: 'error',
      from: { path: '^libs/raft/src/core/', pathNot: SPEC },
      to: { pathNot: ['^libs/raft/src/core/', lib('foundation')] },
    },
    {
      name: 'codec-is-pure',
      comment: 'Bytes of log records and frames: knows what it packs, not where it goes.',
      severity: 'error',
      from: { path: '^libs/raft/src/codec/', pathNot: SPEC },
      to: { pathNot: ['^libs/raft/src/(codec|core)/', lib('foundation')] },
    },
    {
      name: 'pure-libs-have-no-io',
      comment: 'Data, rules and memory; hashing is their only dependency.',
      severity: 'error',
      from: {
        path: '^libs/(contract|eventsourcing|state-machine/src/off-heap)/',

        pathNot: [SPEC, '/testing/', '^libs/contract/src/requests/'],
      },
      to: {
        pathNot: [
          '^libs/(foundation|contract|eventsourcing|state-machine/src/off-heap)/',
          'node_modules/xxhash-wasm',
        ],
      },
    },
    {
      name: 'driver-sees-ports-only',
      comment: 'The node driver knows the storage and transport ports, not their adapters.',
      severity: 'error',
      from: { path: '^libs/raft/src/node/', pathNot: SPEC },
      to: {
        path: '^libs/raft/src/(storage|transport)/',
        pathNot: '^libs/raft/src/(storage|transport)/[a-z-]*port\\.ts$',
      },
    },
    {
      name: 'raft-without-nest',
      comment: 'The Raft engine does not depend on Nest.',
      severity: 'error',
      from: { path: lib('raft') },
      to: { path: 'node_modules/@nestjs/' },
    },
    {
      name: 'libs-never-import-src',
      comment: 'libs are the dictionary, src is the sentence.',
      severity: 'error',
      from: { path: '^libs/' },
      to: { path: '^src/' },
    },
    {
      name: 'client-knows-the-wire-only',
      comment: 'The client is published by itself: no server code in it, but for its double.',
      severity: 'error',
      from: { path: lib('client'), pathNot: '^libs/client/src/testing/' },
      to: {
        path: '^libs/(state-machine|eventsourcing|contract/src/requests|kinds/src/(rules|queries))/',
      },
    },
    {
      name: 'the-double-only-decides',
      comment: 'It has the rules of the service in it, not its log, its network or its tables.',
      severity: 'error',
      from: { path: lib('client') },
      to: { path: ['^libs/(raft|projection|kinds/src/(projections|custom))/', '^src/'] },
    },
    {
      name: 'libs-through-their-index',
      comment: 'No deep path into another lib.',
      severity: 'error',
      from: { path: '^libs/([^/]+)/' },
      to: {
        path: '^libs/([^/]+)/',
        pathNot: ['^libs/$1/', LIBRARY_ENTRY],
      },
    },
    {
      name: 'src-uses-libs-through-their-index',
      comment: 'No deep path into a lib; a kit is for specs, as the rule on testing/ says.',
      severity: 'error',
      from: { path: '^(src|migrations)/' },
      to: {
        path: '^libs/',
        pathNot: LIBRARY_ENTRY,
      },
    },
    {
      name: 'kinds-stand-alone',
      comment: 'A kind never imports another kind: adding one changes nothing else.',
      severity: 'error',
      from: { path: '^libs/kinds/src/rules/([^/]+)/' },
      to: { path: '^libs/kinds/src/rules/([^/]+)/', pathNot: '^libs/kinds/src/rules/$1/' },
    },
    {
      name: 'what-pages-load-stands-alone',
      comment: 'Browsers get these files as they are, and no other lib (page-files.ts).',
      severity: 'error',
      from: { path: '^libs/kinds/src/(presentation/)?[^/]+\\.ts$', pathNot: SPEC },
      to: { path: '^libs/', pathNot: lib('kinds'), dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'browser-sign-in-stands-alone',
      comment: 'Browsers load these files unbundled (page-files.ts), so they import no other code.',
      severity: 'error',
      from: { path: '^src/auth/browser/', pathNot: SPEC },
      to: { pathNot: '^src/auth/browser/', dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'deciders-are-pure',
      comment: 'Deciders run on every replica and must agree.',
      severity: 'error',
      from: {
        path: '(^libs/state-machine/src/|\\.decider\\.ts$)',
        pathNot: '(\\.spec\\.ts$|/testing/)',
      },
      to: { dependencyTypes: ['core', 'npm'], pathNot: 'node_modules/xxhash-wasm' },
    },
    {
      name: 'write-side-never-asks-the-read-side',
      comment: 'The write side pushes, the read side pulls; both meet in consensus.',
      severity: 'error',
      from: { path: '^(src/(consensus|events|projection)|libs/state-machine)/' },
      to: { path: '^src/(command|query|watch)/' },
    },
    {
      name: 'testing-only-from-tests',
      comment: 'Simulation and kits never reach production code.',
      severity: 'error',
      from: { path: '^(src|libs)/', pathNot: '(\\.spec\\.ts$|/testing/)' },
      to: { path: '/testing/' },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^dist/' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
      extensions: ['.ts', '.js', '.mjs', '.json'],
    },
  },
};

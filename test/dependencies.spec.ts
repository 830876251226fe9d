import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import semver from 'semver';

const read = (path: string) => readFileSync(join(import.meta.dirname, '..', path), 'utf8');
const { dependencies, engines } = JSON.parse(read('package.json'));
const { packages: locked } = JSON.parse(read('package-lock.json'));

/**
 * These libraries decide log entries. Every replica and every later replay must compute the same
 * results, so an update by a user could make the replicas diverge or the log unreadable.
 */
const DECIDING = {
  'cel-1': 'evaluates checks and computed fields, and counts their cost',
  '@bufbuild/protobuf': 'represents the values of CEL',
  re2js: 'matches the patterns of fields and expressions',
  zod: 'validates declarations and the values of fields',
  'xxhash-wasm': 'maps a key to its partition',
  '@node-rs/crc32': 'computes the checksums of the log',
};

/** A minor release of these libraries could break metad without breaking their public interface. */
const FRAGILE = {
  '@nats-io/transport-node': 'a node uses its private parts, and 3.4.0 needs a package for Node 22',
  '@nats-io/jetstream': 'must share one copy of nats-core with the transport',
  pg: 'the custom queries of libs/projection use its internals',
  '@electric-sql/pglite': 'determines the format of the database of a local cluster',
  '@electric-sql/pglite-socket': 'requires one exact version of PGlite',
  '@aws-sdk/client-s3': 'drops versions of Node in minor releases',
  '@aws-sdk/lib-storage': 'must match the S3 client',
};

describe('the dependencies of the server', () => {
  it('are ranges, so that users can update them, unless there is a reason to pin them', () => {
    const isExact = (name: string) => /^(npm:.+@)?\d+\.\d+\.\d+$/.test(dependencies[name]);
    expect(Object.keys(dependencies).filter(isExact).sort()).toEqual(
      Object.keys({ ...DECIDING, ...FRAGILE }).sort(),
    );
  });

  // Each package of the SDK requires an exact version of the core. The exporter from 0.300 on needs
  // Node 22, and the SDK rejects the API from 1.10 on, which is why their ranges end there.
  it('include only one copy of the core of OpenTelemetry', () => {
    expect(Object.keys(locked).filter((path) => path.endsWith('/@opentelemetry/core'))).toEqual([
      'node_modules/@opentelemetry/core',
    ]);
  });
});

describe('the versions of Node that the server declares', () => {
  it('are accepted by every package that it needs', () => {
    const refusing = Object.keys(locked).filter((path) => {
      const { dev, engines: { node = '*' } = {} } = locked[path];
      return !dev && !semver.subset(engines.node, node);
    });
    expect(refusing).toEqual([]);
  });

  it.each(['README.md', 'CONTRIBUTING.md', 'docs/install.md', 'docs/operations/production.md'])(
    'are stated in %s',
    (page) => {
      const oldest = engines.node.match(/\d+\.\d+(?=\.0)/g).map((version) => `${version}+`);
      expect(read(page)).toContain(`Node ${oldest.slice(0, -1).join(', ')} or ${oldest.at(-1)}`);
    },
  );
});

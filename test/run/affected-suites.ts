/** Chooses the system suites that `npm run verify` runs for a set of changed files. */
import { dirname } from 'node:path';

/**
 * The suites that test each folder or file, as patterns of their paths. System suites start built
 * programs, so their imports do not show what they test.
 */
export const SUITES_BY_FOLDER: Readonly<Record<string, RegExp>> = {
  'libs/client/': /client|coordination|examples\/|conformance\/contract|releases\/exports/,
  'libs/contract/': /conformance|releases\/compatibility|openapi|go-router|go-module/,
  'libs/eventsourcing/': /test\/property|own-kinds/,
  'libs/foundation/': /conformance\/contract|simulation/,
  'libs/go/': /go-router|go-module/,
  'libs/kinds/': /kind|filters|one-line|test\/property/,
  'libs/projection/': /projection-|tables|sql/,
  'libs/raft/': /raft-|simulation|test\/contract|kill-loop|disk|leader-moves|replica-moves/,
  'libs/state-machine/':
    /test\/property|simulation\/transactions|managed-fields|once-only|reference-races|managed-databases|clock|transactions|guarded|upgrade|releases\/compatibility/,
  'migrations/': /projection-(entities|.*schema)|sql|upgrade/,
  'src/admin/': /cli-verbs|member|retention|eras|conformance|operators/,
  'src/application/': /application|event-handlers|operators/,
  'src/audit/': /audit|proved-identity|undo|tenant-moves/,
  'src/auth/': /secured|sign-in|two-tenants/,
  'src/backup/': /backup|restore|recover\.|placed-history|migrate|operators/,
  'src/bucket/': /bucket/,
  'src/cli/': /cli-|init-|import|export|mirror|undo|guides|closed-output|image-health|secrets\//,
  'src/command/':
    /once-only|transactions|leader-moves|busy-cluster|overload|coordination|conformance\/contract/,
  'src/common/': /node-start|going-away|closed-output/,
  'src/compat/': /first-release|migrat|flat-tools/,
  'src/config/': /node-start|broker-|database-url/,
  'src/consensus/':
    /member|placed-|replica|placement|history|archive|replay|node-versions|largest|transactions|rules-change/,
  'src/dashboard/': /browser\//,
  'src/events/': /event-|watch|readers-after-trim|application/,
  'src/files/': /files/,
  'src/http/': /openapi|secured|idle-connections|going-away|conformance\/contract/,
  'src/limits/': /full-memory|semi-space|busy-cluster|hostile|overload/,
  'src/node/': /node-|going-away|private-data|outages/,
  'src/projection/': /projection-|tables|erasure|outages|operators/,
  'src/query/': /queries|filters|conformance/,
  'src/secrets/': /secrets\//,
  'src/telemetry/': /observability|tracing/,
  'src/testing/': /own-kinds/,
  'src/transport/': /broker|permissions|regained|renewed|topology|account-import/,
  'src/watch/': /watch|reader|event-feed|caches|go-router|go-module/,
  'test/contract/managed-fields': /managed-fields|conformance\/contract|application-modules/,
  'test/operators/': /operators/,
  'test/system/releases/relations-upgrade': /upgrade/,
  'test/system/releases/transaction-upgrade': /upgrade/,
  'tools/dev-cluster/': /launcher|cli-postgres|pglite|broker\.|first-start/,
  'tools/demo/': /control-plane-trace/,
  'tools/packages/': /installed|client-package|publish/,
  'package.json': /installed|cli-prepare/,
  'deploy/': /chart|shipped|broker-files|deployments|topology|permissions|observability|publish/,
  'docker-compose.yml': /shipped-compose|topology|deployments/,
  'docs/': /guides|client-package|examples\//,
  'examples/cells/': /guides/,
  'examples/kinds/': /guides|applied-kinds/,
  'README.md': /first-start|guides/,
};

/** The suites for code that no entry above covers, such as a fixture or `src/app.module.ts`. */
const GENERAL_SUITES = /conformance\/contract|node-start/;

/** Returns the suites that test `file`: itself, those in its folder, and those of the table. */
function suitesFor(file: string, suites: readonly string[]): string[] {
  if (file.endsWith('.spec.ts')) return suites.filter((suite) => suite === file);
  const folder = /^(src|libs|examples|test\/system)\/[^/]+(?=\/)/.exec(file)?.[0] ?? dirname(file);
  const [, pattern] =
    Object.entries(SUITES_BY_FOLDER).find(([path]) => file.startsWith(path)) ?? [];
  const found = suites.filter(
    (suite) =>
      suite.startsWith(`${folder}/`) || suite === `${folder}.spec.ts` || pattern?.test(suite),
  );
  if (found.length > 0 || file.endsWith('.md')) return found;
  return suites.filter((suite) => GENERAL_SUITES.test(suite));
}

/** Returns those of `suites` that test at least one of the changed files. */
export function affectedSuites(changed: readonly string[], suites: readonly string[]): string[] {
  const affected = new Set(changed.flatMap((file) => suitesFor(file, suites)));
  return suites.filter((suite) => affected.has(suite));
}

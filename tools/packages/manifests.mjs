/**
 * Writes the manifests for `kubectl apply`: the Helm chart with its default values. Needs `helm`.
 *
 *     node tools/packages/manifests.mjs [folder]
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from './package.mjs';

const MANIFESTS = {
  'metad.yaml': {
    about: `# Three nodes on three machines. NATS and PostgreSQL are elsewhere: their addresses and
# credentials are in the Secret, to be made first (README.md here).`,
    flags: [],
  },
  'backup.yaml': {
    about: `# A backup each night, on a volume of its own (docs/operations/backup-and-recovery.md). The
# credentials of an operator are in a Secret, to be made first (README.md here).`,
    flags: ['--set', 'backup.enabled=true', '--show-only', 'templates/backup.yaml'],
  },
};

const folder = process.argv[2] ?? join(repository, 'deploy/kubernetes');
for (const [file, { about, flags }] of Object.entries(MANIFESTS)) {
  const args = ['template', 'metad', join(repository, 'deploy/helm/metad'), ...flags];
  const options = { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] };
  const text = execFileSync(process.env.HELM || 'helm', args, options);
  const head = `${about}
#     kubectl apply -n metad -f ${file}
# Made of the chart in deploy/helm/metad by tools/packages/manifests.mjs: make changes there.`;
  writeFileSync(join(folder, file), `${head}\n${text}`);
}

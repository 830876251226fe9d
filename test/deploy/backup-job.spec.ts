import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { parseAllDocuments } from 'yaml';
import { z } from 'zod';
import { createMetactlProgram } from '@metad/metactl/program.js';

const file = join(import.meta.dirname, '../../deploy/kubernetes/backup.yaml');
const claim = z.object({ kind: z.literal('PersistentVolumeClaim') });
const container = z.object({
  command: z.array(z.string()),
  env: z.array(z.strictObject({ name: z.string(), value: z.string() })),
  volumeMounts: z.array(z.looseObject({ name: z.string(), mountPath: z.string() })),
});
const pod = z.object({
  hostname: z.string(),
  restartPolicy: z.literal('Never'),
  containers: z.tuple([container]),
  volumes: z.array(z.looseObject({ name: z.string() })),
});
const job = z.object({
  kind: z.literal('CronJob'),
  spec: z.object({
    schedule: z.string().regex(/^\d+ \d+ \* \* \*$/),
    concurrencyPolicy: z.literal('Forbid'),
    jobTemplate: z.object({ spec: z.object({ template: z.object({ spec: pod }) }) }),
  }),
});

describe('deploy/kubernetes/backup.yaml', () => {
  it('creates a backup on a mounted volume every night, and then verifies it', () => {
    const documents = parseAllDocuments(readFileSync(file, 'utf8')).map(
      (each) => each.toJS() as unknown,
    );
    const [, { spec }] = z.tuple([claim, job]).parse(documents);
    const { containers, volumes } = spec.jobTemplate.spec.template.spec;
    const [{ command, env, volumeMounts }] = containers;
    expect(command).toEqual(['sh', '-c', 'metactl backup create && metactl backup verify']);
    const backup = createMetactlProgram().commands.find((each) => each.name() === 'backup');
    expect(backup?.commands.map((each) => each.name())).toEqual(
      expect.arrayContaining(['create', 'verify']),
    );
    const place = env.find((each) => each.name === 'METAD_BACKUP')?.value ?? '';
    const mount = volumeMounts.find(({ mountPath }) => place.startsWith(`${mountPath}/`));
    expect(volumes.map((volume) => volume.name)).toContain(mount?.name);
  });
});

// Tests the types of kinds with `cascade`, `lastError`, `references` and `checks`. This file is only compiled.
import type { MetadClient } from '@metad/client';
import { defineKind } from '@metad/kinds/typescript';

const ProjectKind = defineKind({
  kind: 'project',
  about: 'A project',
  key: ['project'],
  cascade: true,
  reconciled: true,
  lastError: true,
  fields: { plan: { type: 'id', checks: { short: { rule: 'size(self) < 9' } } } },
  references: [
    {
      kind: 'plan',
      by: ['plan'],
      whenSet: { sold: { rule: 'target.isSold', message: 'not sold' } },
    },
  ],
  checks: { named: { rule: 'self.plan != self.project', message: 'choose another name' } },
});

declare const metad: MetadClient;
const projects = metad.kind(ProjectKind);
const project = 'p';
const { data } = await projects.get(project);
data.deletingAt satisfies string | undefined;
data.lastError satisfies { message: string; at: string; attempts: number } | undefined;

await projects.put(data);
await projects.patch({ project, lastError: null });
await projects.patch({ project, lastError: { message: 'no disk', at: '', attempts: 1 } });
// @ts-expect-error A patch gives the whole error.
await projects.patch({ project, lastError: { attempts: 2 } });
// @ts-expect-error Only a deletion sets this field.
await projects.patch({ project, deletingAt: '' });

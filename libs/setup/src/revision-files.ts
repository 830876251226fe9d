/**
 * Gives a change its revision, and puts that revision into the files of the machines that the change concerns.
 * The revision is not derived from the set-up, so a file is compared and recorded without it.
 */
import { basename } from 'node:path';
import {
  digestOf,
  findStamp,
  formatStamp,
  removeStamp,
  type Revision,
} from '@metad/settings/revision-stamp.js';
import { addBrokerRevision, brokerRevisionOf, removeBrokerRevision } from './broker-stamp.js';
import { listNodeSecretEntries, SECRETS_PATH } from './kubernetes-files.js';
import {
  appendAncestor,
  appendNumber,
  formatAncestors,
  identifyRevision,
  type Revisions,
} from './revisions.js';
import { publicFile, secretFile, type SetupFile } from './setup-file.js';
import type { Setup } from './setup.js';

const BROKER_PATH = 'broker.conf';

/** The files in a node's folder that describe the last revision to have changed that folder. */
export const revisionPathsOf = (node: string) =>
  [`nodes/${node}/revision`, `nodes/${node}/ancestors`, `nodes/${node}/stamp`] as const;

export function removeRevision(path: string, text: string): string {
  if (path === BROKER_PATH) return removeBrokerRevision(text);
  return path === SECRETS_PATH ? removeStamp(text) : text;
}

/** The folder before the change. */
interface FormerState {
  /** Returns a file with its revision, or null if the file does not exist. */
  readonly read: (path: string) => string | null;
  readonly record: { readonly revision: number; readonly files: Record<string, string> } | null;
  readonly revisions: Revisions | null;
}

export class RevisionFiles {
  constructor(
    private readonly setup: Setup,
    private readonly former: FormerState,
  ) {}

  /** Returns whether the file is the Secrets of release 0.9, which must be installed again to get their stamp. */
  lacksStamp({ path, text }: SetupFile): boolean {
    return path === SECRETS_PATH && this.former.record !== null && this.former.read(path) === text;
  }

  /** Returns the files to write, which are `changed` with the revision, and the revisions after the change. */
  stamp(files: Record<string, string>, changed: readonly SetupFile[], isNewRevision: boolean) {
    const ancestors = this.listAncestors(files, isNewRevision);
    const revision = ancestors.at(-1) as Revision;
    const written = changed.map((file) => {
      if (file.path === BROKER_PATH)
        return { ...file, text: addBrokerRevision(file.text, ancestors) };
      return file.path === SECRETS_PATH ? this.stampSecrets(file, revision) : file;
    });
    const nodes: Revisions['nodes'] = {};
    for (const { name } of this.setup.nodes) {
      const numbers = this.listFormerNumbers(name);
      const isChanged = this.hasNodeChanged(name, changed);
      nodes[name] = isChanged ? appendNumber(numbers, revision.number) : numbers;
      if (!isChanged || this.setup.target !== 'systemd') continue;
      const [numberPath, ancestorsPath, stampPath] = revisionPathsOf(name);
      written.push(
        publicFile(numberPath, `${revision.number}\n`),
        publicFile(ancestorsPath, `${formatAncestors(ancestors)}\n`),
        secretFile(stampPath, this.renderStamp(revision, this.listFilesOf(name, files, changed))),
      );
    }
    const revisions: Revisions = { format: 1, setup: this.setup.id, ancestors, nodes };
    return { written, revision, revisions };
  }

  private listAncestors(files: Record<string, string>, isNewRevision: boolean): Revision[] {
    const { record, revisions, read } = this.former;
    let ancestors = revisions?.ancestors ?? [];
    // Release 0.9 records no ancestors, but the files of its last revision are known.
    if (record !== null)
      ancestors = appendAncestor(ancestors, identifyRevision(record.revision, record.files));
    const before =
      record?.revision ??
      Math.max(
        ancestors.at(-1)?.number ?? 0,
        brokerRevisionOf(read(BROKER_PATH) ?? ''),
        ...this.setup.nodes.map(({ name }) => this.readNumberOf(name)),
      );
    if (!isNewRevision && ancestors.at(-1)?.number === before) return ancestors;
    return appendAncestor(ancestors, identifyRevision(before + Number(isNewRevision), files));
  }

  private listFormerNumbers(node: string): number[] {
    const { nodes = {} } = this.former.revisions ?? {};
    const numbers = Object.hasOwn(nodes, node) ? (nodes[node] ?? []) : [];
    const last = this.readNumberOf(node);
    return last === 0 ? numbers : appendNumber(numbers, last);
  }

  private readNumberOf(node: string): number {
    const { read } = this.former;
    return this.setup.target === 'systemd'
      ? Number(read(revisionPathsOf(node)[0])) || 0
      : (findStamp(read(SECRETS_PATH) ?? '')?.revision.number ?? 0);
  }

  private hasNodeChanged(node: string, changed: readonly SetupFile[]): boolean {
    if (this.setup.target === 'kubernetes')
      return changed.some(({ path }) => path === SECRETS_PATH);
    return (
      changed.some(({ path }) => path.startsWith(`nodes/${node}/`)) ||
      revisionPathsOf(node).some((path) => this.former.read(path) === null)
    );
  }

  /** Returns the files that `install.sh` copies unchanged. It merges the others with the machine's own settings. */
  private listFilesOf(node: string, files: Record<string, string>, changed: readonly SetupFile[]) {
    const copied = Object.entries(files).filter(
      ([path]) => path.startsWith(`nodes/${node}/metad/`) && !/\.(env|conf)$/.test(path),
    );
    // A file that needs no change may have an operator's comments.
    const textOf = (path: string, text: string): string =>
      changed.some((file) => file.path === path) ? text : (this.former.read(path) ?? text);
    return new Map(copied.map(([path, text]) => [basename(path), textOf(path, text)]));
  }

  private stampSecrets(file: SetupFile, revision: Revision): SetupFile {
    const stamp = this.renderStamp(revision, listNodeSecretEntries(this.setup));
    const text = file.text.replace(/(?<=^ +tokens\.yml: \|\n)( +)/m, (indent) =>
      [indent, stamp, indent].join(''),
    );
    if (text === file.text) throw new Error(`${file.path} must have the tokens file as a block`);
    return { ...file, text };
  }

  private renderStamp(revision: Revision, files: ReadonlyMap<string, string>): string {
    const digests = Object.fromEntries([...files].map(([name, text]) => [name, digestOf(text)]));
    return formatStamp({ setup: this.setup.id, revision, digests });
  }
}

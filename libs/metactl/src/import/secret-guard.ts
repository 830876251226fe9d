import { MetadError, type CommandReply, type RecordBody } from '@metad/contract';
import { secretFieldNames } from '@metad/kinds';
import { FILE_WARNINGS_MAX } from '@metad/settings/files/file-warning.js';
import type { RecordData } from '../declarative/record-document.js';
import { describeRemovedSecrets, withStoredSecrets } from '../declarative/secret-values.js';
import { formatRecordName, type RecordAddress } from '../declarative/stored-record.js';
import { keepOmittedSecrets, SecretRemovalReporter } from '../sending/secret-removals.js';
import {
  isPermissionDeniedError,
  type KindDeclarationResolver,
} from '../session/kind-declaration-resolver.js';
import type { ImportRequest, ImportTarget } from './import-target.js';

interface SecretGuardOptions {
  readonly keepSecrets: boolean;
  readonly dryRun: boolean;
  readonly readRecord: (address: RecordAddress) => Promise<RecordBody | null>;
  readonly warn: (text: string) => void;
}

/** A target that keeps the secrets that a line omits, or else warns of their removal. */
export class SecretGuard implements ImportTarget {
  private removals = 0;
  private readonly reporter: SecretRemovalReporter;

  constructor(
    private readonly target: ImportTarget,
    private readonly kinds: KindDeclarationResolver,
    private readonly options: SecretGuardOptions,
  ) {
    this.reporter = new SecretRemovalReporter(kinds, (removal) => this.report(removal));
  }

  async command(namespace: string, command: string, given: ImportRequest): Promise<CommandReply> {
    const request = this.options.keepSecrets ? await this.keepSecrets(command, given) : given;
    const send = (sent: ImportRequest): Promise<CommandReply> =>
      this.target.command(namespace, command, sent);
    // An import probes a deferred line before it sends the line again.
    if (request.dryRun === true && !this.options.dryRun) return send(request);
    return this.reporter.send(command, request, send);
  }

  /** `record.set` can neither keep nor list the secrets that it omits, so this method reads them first. */
  async setRecord(namespace: string, request: ImportRequest): Promise<CommandReply> {
    const { keepSecrets, dryRun, readRecord } = this.options;
    const { kind: name, id, data } = request.data as { kind: string; id: string; data: RecordData };
    const send = (written: RecordData): Promise<CommandReply> =>
      this.target.setRecord(namespace, { ...request, data: { ...request.data, data: written } });
    const kind = 'absent' in (request.expect ?? {}) ? null : await this.kinds.find(name);
    if (kind === null || secretFieldNames(kind).every((field) => field in data)) return send(data);
    const address = { kind, namespace, id };
    const stored = await readRecord(address).catch((error: unknown) => {
      if (!isPermissionDeniedError(error)) throw error;
      if (!keepSecrets) return 'denied' as const;
      const message = `--keep-secrets needs permission to read ${formatRecordName(address)}`;
      throw new MetadError('RULE_VIOLATED', message);
    });
    if (keepSecrets && stored !== 'denied')
      return send(withStoredSecrets(kind, data, stored?.data ?? null));
    const reply = await send(data);
    const removal =
      stored === 'denied'
        ? `could not check whether it removes a secret of ${formatRecordName(address)}`
        : stored && describeRemovedSecrets(stored, data);
    const isProbe = request.dryRun === true && !dryRun;
    if (removal !== null && !isProbe && (reply.outcome === 'applied' || reply.resent === true))
      this.report(removal);
    return reply;
  }

  end(): void {
    if (this.removals > FILE_WARNINGS_MAX)
      this.options.warn(`warning: the import removes secrets in ${this.removals} writes in all`);
  }

  private async keepSecrets(command: string, request: ImportRequest): Promise<ImportRequest> {
    const write = { command, data: request.data };
    const { data, knownFields } = await keepOmittedSecrets(this.kinds, write);
    return { ...request, data, ...(knownFields && { knownFields }) };
  }

  private report(removal: string): void {
    const { keepSecrets, warn } = this.options;
    const hint = keepSecrets ? '' : '; --keep-secrets keeps the secrets that a line omits';
    this.removals += 1;
    if (this.removals <= FILE_WARNINGS_MAX) warn(`warning: the import ${removal}${hint}`);
  }
}

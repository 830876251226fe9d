import type { CommandReply } from '@metad/contract';
import { FILE_WARNINGS_MAX } from '../../../files/file-warning.js';
import { keepOmittedSecrets, SecretRemovalReporter } from '../sending/secret-removals.js';
import type { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import type { ImportRequest, ImportTarget } from './import-target.js';

interface SecretGuardOptions {
  readonly keepSecrets: boolean;
  readonly dryRun: boolean;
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

  /** An import sets only absent records, which have no secret to lose. */
  setRecord(namespace: string, request: ImportRequest): Promise<CommandReply> {
    return this.target.setRecord(namespace, request);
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

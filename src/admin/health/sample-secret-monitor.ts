import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import { readTokensFile } from '@metad/settings/tokens-file.js';
import type { Logger } from '../../common/logger.js';
import { watchNodeSecretFile } from '../../common/node-secret-file.js';
import { LOGGER, NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { findNodeSecretWeakness, isSampleNodeSecret } from '@metad/settings/node-secret.js';
import { pollFileForChanges } from '@metad/settings/poll-file.js';
import { FieldKeyStore } from '../../secrets/field-key-store.js';
import { MetricsRegistry, type MetricDefinitions } from '../../telemetry/metrics-registry.js';
import { hasSamplePassword, isSampleFieldKey, isSampleToken } from './sample-secrets.js';

export const sampleSecretMetrics = (settings: () => readonly string[]): MetricDefinitions => ({
  metad_sample_secrets: [
    "Settings of this node that contain a public secret from metad's samples.",
    () => settings().length,
  ],
});

/** Finds the settings that contain a sample secret, also after their files change, and logs each. */
@Injectable()
export class SampleSecretMonitor implements OnModuleInit, OnModuleDestroy {
  /** See `findNodeSecretWeakness`. */
  nodeSecretWeakness: string | null = null;
  private readonly found = new Set<string>();
  private readonly stops: (() => void)[] = [];

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Configuration,
    private readonly keyStore: FieldKeyStore,
    private readonly metrics: MetricsRegistry,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  onModuleInit(): void {
    const { configuration, stops } = this;
    const checkNodeSecrets = (secrets: readonly string[]): void => {
      this.nodeSecretWeakness = findNodeSecretWeakness(secrets, configuration.allowsSampleSecret);
      this.update('METAD_NODE_SECRET', secrets.some(isSampleNodeSecret));
    };
    checkNodeSecrets(configuration.nodeSecrets);
    stops.push(watchNodeSecretFile(configuration, null, checkNodeSecrets));
    const tokensFile = configuration.http?.tokensFile;
    if (tokensFile) {
      this.checkTokens(tokensFile);
      stops.push(pollFileForChanges(tokensFile, () => this.checkTokens(tokensFile)));
    }
    this.checkKeysAndPassword();
    this.metrics.expose(sampleSecretMetrics(() => this.settings()));
  }

  onModuleDestroy(): void {
    for (const stop of this.stops) stop();
  }

  settings(): string[] {
    this.checkKeysAndPassword();
    return [...this.found].sort();
  }

  private checkKeysAndPassword(): void {
    const url = this.configuration.database?.url ?? '';
    this.update('DATABASE_URL', hasSamplePassword(typeof url === 'string' ? url : url()));
    this.update('METAD_FIELD_KEYS_FILE', this.keyStore.keys.some(isSampleFieldKey));
  }

  private checkTokens(file: string): void {
    const { entries, faults } = readTokensFile(file);
    // While the file is invalid, the previous tokens stay in use.
    if (faults.length === 0) this.update('METAD_HTTP_TOKENS_FILE', entries.some(isSampleToken));
  }

  private update(variable: string, isSample: boolean): void {
    if (!isSample) this.found.delete(variable);
    if (!isSample || this.found.has(variable)) return;
    this.found.add(variable);
    const reason = "contains a public secret from metad's samples; replace it";
    this.logger.warn({ variable, reason }, 'configuration warning');
  }
}

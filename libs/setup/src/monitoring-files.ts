/** The files for a Prometheus and a Grafana that watch nodes under systemd. */
import { isIPv6 } from 'node:net';
import { formatYaml } from '@metad/settings/files/yaml-text.js';
import { readPackageFile } from '@metad/terminal/version.js';
import { renderGrafanaDashboard } from './grafana.js';
import { publicFile, secretFile, type SetupFile } from './setup-file.js';
import { authorityOf, probePortOffset, type Setup, type SetupNode } from './setup.js';

export function renderMonitoringFiles(setup: Setup): SetupFile[] {
  const { nodes, secrets } = setup;
  const { https } = secrets;
  const targetOf = ({ host, httpPort }: SetupNode): string => {
    const address = isIPv6(host) ? `[${host}]` : host;
    return `${https === null ? '127.0.0.1' : address}:${httpPort + probePortOffset}`;
  };
  const httpsCa = https && authorityOf(setup, 'https');
  // Prometheus resolves these paths from the folder of its configuration.
  const job = {
    job_name: 'metad',
    scheme: https === null ? 'http' : 'https',
    scrape_interval: '15s',
    authorization: { credentials_file: 'metad-token' },
    ...(httpsCa !== null && { tls_config: { ca_file: 'metad-ca.pem' } }),
    static_configs: [{ targets: [...new Set(nodes.map(targetOf))] }],
  };
  const configuration = { rule_files: ['metad-alerts.yml'], scrape_configs: [job] };
  return [
    publicFile('monitoring/prometheus.yml', `${formatYaml(configuration)}\n`),
    publicFile('monitoring/metad-alerts.yml', readPackageFile('deploy/prometheus/alerts.yml')),
    publicFile('monitoring/grafana.json', renderGrafanaDashboard()),
    secretFile('monitoring/metad-token', secrets['prometheus-token'][0]),
    ...(httpsCa === null ? [] : [publicFile('monitoring/metad-ca.pem', httpsCa.pem)]),
  ];
}

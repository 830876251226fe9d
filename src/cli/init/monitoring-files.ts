/** The files for a Prometheus and a Grafana that watch nodes under systemd. */
import { isIPv6 } from 'node:net';
import { formatYaml } from '../../files/yaml-text.js';
import { readPackageFile } from '../version.js';
import { probePortOffset } from './options.js';
import { publicFile, secretFile, type NodeAddress, type Setup, type SetupFile } from './setup.js';

export function renderMonitoringFiles({ nodes, ca, https, secrets }: Setup): SetupFile[] {
  const targetOf = ({ host, httpPort }: NodeAddress): string => {
    const address = isIPv6(host) ? `[${host}]` : host;
    return `${https === null ? '127.0.0.1' : address}:${httpPort + probePortOffset}`;
  };
  const httpsCa = https && ca;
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
    publicFile('monitoring/grafana.json', readPackageFile('deploy/grafana/dashboards/metad.json')),
    secretFile('monitoring/metad-token', secrets.tokens.prometheus),
    ...(httpsCa === null ? [] : [publicFile('monitoring/metad-ca.pem', httpsCa)]),
  ];
}

import { readPackageFile } from '@metad/terminal/version.js';

/** Returns the dashboard that an operator imports into Grafana. */
export const renderGrafanaDashboard = (): string =>
  readPackageFile('deploy/grafana/dashboards/metad.json');

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { parse } from 'yaml';

const read = (path: string) => readFileSync(join(import.meta.dirname, '../..', path), 'utf8');
const dashboard = JSON.parse(read('deploy/grafana/dashboards/metad.json'));
const [variable, ...otherVariables] = dashboard.templating.list;

it('sends every query to the data source that its first variable selects', () => {
  expect(variable).toMatchObject({ type: 'datasource', query: 'prometheus' });
  const panels = dashboard.panels
    .flatMap((panel) => [panel, ...(panel.panels ?? [])])
    .filter(({ type }) => type !== 'row');
  const targets = panels.flatMap(({ targets }) => targets).filter((one) => 'datasource' in one);
  expect(panels.length).toBeGreaterThan(30);
  for (const { datasource } of [...otherVariables, ...panels, ...targets])
    expect(datasource).toEqual({ type: 'prometheus', uid: `\${${variable.name}}` });
});

it("prefers Compose's data source", () => {
  const [{ name, uid }] = parse(
    read('deploy/grafana/provisioning/datasources/prometheus.yml'),
  ).datasources;
  expect(variable.current).toEqual({ text: name, value: uid });
});

it('has no inputs, which Grafana fills in at an import but not when it provisions a file', () => {
  expect(dashboard).not.toHaveProperty('__inputs');
});

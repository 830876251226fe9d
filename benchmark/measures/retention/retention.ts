import { describeMachine } from '../../report/machine.js';
import type { FigureReport } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';
import { periodSeconds, records, valueBytes } from './cluster.js';
import { measureDiskUse } from './disk-use.js';
import { measureThroughput } from './throughput.js';

/** Measures disk use over ten retention periods, and the effect of trimming on throughput. */
export async function retention(options: VersusOptions): Promise<FigureReport> {
  const rows = [...(await measureDiskUse(options)), ...(await measureThroughput(options))];
  const tables = options.projections ? 'with tables' : 'without tables';
  const note = `updates to ${records} records of ${valueBytes} bytes, a retention period of ${periodSeconds} s, ${tables}`;
  return { what: 'retention', machine: describeMachine(), note, rows };
}

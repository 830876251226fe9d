import { Injectable } from '@nestjs/common';
import { Column, DataSource, Entity, PrimaryColumn } from 'typeorm';

@Entity()
export class Vm {
  @PrimaryColumn('text') workload!: string;
  @Column('text', { nullable: true }) machine!: string | null;
  @Column('bigint') fence!: string;
}

/** Stands in for a cloud provider, with one row for each virtual machine. */
@Injectable()
export class Cloud {
  constructor(private readonly dataSource: DataSource) {}

  /** Runs a workload on a machine, or on none. A former leader's late request has no effect. */
  async provision(workload: string, machine: string | null, fence: number): Promise<void> {
    await this.dataSource.query(
      `INSERT INTO public.vm (workload, machine, fence) VALUES ($1, $2, $3)
       ON CONFLICT (workload) DO UPDATE SET machine = $2, fence = $3 WHERE vm.fence <= $3`,
      [workload, machine, fence],
    );
  }
}

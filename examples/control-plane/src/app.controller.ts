import type { KindPutData, MetadClient } from '@metad/client';
import { InjectMetadataClient } from '@metad/client/nest';
import { Body, Controller, Delete, Get, Param, Put } from '@nestjs/common';
import { AccountKind, MachineKind, WorkloadKind } from './metad-kinds.js';

type Account = KindPutData<typeof AccountKind>;
type Machine = KindPutData<typeof MachineKind>;
type Key = { tenantId: string; name: string };

@Controller()
export class AppController {
  constructor(@InjectMetadataClient() private readonly metad: MetadClient) {}

  @Put('machines/:machine')
  async putMachine(@Param('machine') machine: string, @Body() body: Machine) {
    await this.metad.kind(MachineKind).put({ ...body, machine });
  }

  @Put('accounts/:tenantId')
  async putAccount(@Param('tenantId') tenantId: string, @Body() body: Account) {
    await this.metad.kind(AccountKind).put({ ...body, tenantId });
  }

  @Put('workloads/:tenantId/:name')
  async putWorkload(@Param() key: Key, @Body('cpu') cpu: number, @Body('memory') memory: number) {
    await this.metad.kind(WorkloadKind).put({ ...key, cpu, memory }, { brief: true });
  }

  @Get('workloads/:tenantId/:name')
  async getWorkload(@Param() key: Key) {
    return (await this.metad.kind(WorkloadKind).get(key)).data;
  }

  @Delete('workloads/:tenantId/:name')
  async deleteWorkload(@Param() key: Key) {
    await this.metad.kind(WorkloadKind).delete(key);
  }
}

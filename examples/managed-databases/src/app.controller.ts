import type { KindPutData, MetadClient } from '@metad/client';
import { InjectMetadataClient } from '@metad/client/nest';
import { Body, Controller, Delete, Get, Param, Patch, Post, Put } from '@nestjs/common';
import { DatabaseKind, NodeKind, ProjectKind } from './metad-kinds.js';

type Database = KindPutData<typeof DatabaseKind>;
type DatabaseNode = KindPutData<typeof NodeKind>;
type ProjectKey = { org: string; project: string };
type DatabaseKey = ProjectKey & { name: string };
type NodeKey = DatabaseKey & { database: string };

@Controller('projects/:org/:project')
export class AppController {
  constructor(@InjectMetadataClient() private readonly metad: MetadClient) {}

  @Put()
  async putProject(@Param() key: ProjectKey) {
    await this.metad.kind(ProjectKind).put({ ...key });
  }

  @Delete()
  async deleteProject(@Param() key: ProjectKey) {
    await this.metad.kind(ProjectKind).delete(key, { ifExists: true });
  }

  @Get('databases')
  async listDatabases(@Param() key: ProjectKey) {
    const databases = await this.metad.kind(DatabaseKind).list({ ...key, sort: 'createdAt' });
    return databases.map(({ data }) => data);
  }

  @Put('databases/:name')
  async putDatabase(@Param() key: DatabaseKey, @Body() body: Database) {
    await this.metad.kind(DatabaseKind).put({ ...body, ...key });
  }

  @Patch('databases/:name')
  async patchDatabase(@Param() key: DatabaseKey, @Body() body: Partial<Database>) {
    await this.metad.kind(DatabaseKind).patch({ ...body, ...key });
  }

  @Delete('databases/:name')
  async deleteDatabase(@Param() key: DatabaseKey) {
    await this.metad.kind(DatabaseKind).delete(key, { ifExists: true });
  }

  @Put('databases/:database/nodes/:name')
  async putNode(@Param() key: NodeKey, @Body() body: DatabaseNode) {
    await this.metad.kind(NodeKind).put({ ...body, ...key });
  }

  @Delete('databases/:database/nodes/:name')
  async deleteNode(@Param() key: NodeKey) {
    await this.metad.kind(NodeKind).delete(key, { ifExists: true });
  }

  @Post('databases/:database/failover')
  async failOver(@Param() key: Omit<NodeKey, 'name'>, @Body() body: { from: string; to: string }) {
    const { steps } = this.metad.kind(NodeKind);
    await this.metad.transaction([
      steps.patch({ ...key, name: body.from, role: 'standby' }),
      steps.patch({ ...key, name: body.to, role: 'primary' }),
    ]);
  }
}

import { ResourceAssigned } from '@metad/server';
import { Body, Controller, Module, Post } from '@nestjs/common';
import { EventsHandler, type IEventHandler } from '@nestjs/cqrs';
import { MessagePattern, Payload } from '@nestjs/microservices';
import { AssignmentStore } from './assignment-store.js';

@EventsHandler(ResourceAssigned)
class CountAssignments implements IEventHandler<ResourceAssigned> {
  constructor(private readonly assignmentStore: AssignmentStore) {}

  handle(event: ResourceAssigned): Promise<void> {
    return this.assignmentStore.add(event);
  }
}

@Controller('assignments')
class CountsController {
  constructor(private readonly assignmentStore: AssignmentStore) {}

  @Post('count')
  countOverHttp(@Body('node') node: string): Promise<number> {
    return this.assignmentStore.count(node);
  }

  @MessagePattern('assignments.count')
  countOverNats(@Payload('node') node: string): Promise<number> {
    return this.assignmentStore.count(node);
  }
}

@Module({ controllers: [CountsController], providers: [CountAssignments, AssignmentStore] })
export class CountsModule {}

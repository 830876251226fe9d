import { Injectable, type OnModuleInit } from '@nestjs/common';
import { DiscoveryService } from '@nestjs/core';
import { AdminRouter } from './admin-router.js';

/**
 * Finds the administrative operations of all Nest providers and registers them with `AdminRouter`.
 */
@Injectable()
export class AdminOperationExplorer implements OnModuleInit {
  constructor(
    private readonly discovery: DiscoveryService,
    private readonly router: AdminRouter,
  ) {}

  onModuleInit(): void {
    // Remove duplicates, because one provider instance can be registered under several tokens.
    const instances = new Set(
      this.discovery.getProviders().map(({ instance }): unknown => instance),
    );
    for (const instance of instances) {
      if (typeof instance === 'object' && instance !== null) this.router.register(instance);
    }
  }
}

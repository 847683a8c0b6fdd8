/**
 * The members of `admin` that portable code uses. Each feature declares them in its `sdk.ts`, which needs Node.js, and so is
 * not part of `tsconfig.pure.json`.
 */
import type { QueueAdmin } from '../../src/features/queues/client/admin/queue-admin.ts'
import type { ScheduleAdmin } from '../../src/features/queues/client/schedules/schedule-admin.ts'
import type { SchemaAdmin } from '../../src/features/schemas/client/schema-admin.ts'

declare module '../../src/client/admin/admin.ts' {
  interface Admin {
    readonly queues: QueueAdmin
    readonly schedules: ScheduleAdmin
    readonly schemas: SchemaAdmin
  }
}

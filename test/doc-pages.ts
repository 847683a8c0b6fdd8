/** The pages of the manual whose `ts` blocks are tested. To test a new page, add it to one list. All three lists are type-checked. */

/**
 * Run by `integration/app/sdk/guide.test.ts`, in order, on one single-broker cluster per page. The first block is prepended to each later one.
 * A comment after or below a `console.log` is its expected output. A block that mentions SIGTERM gets that signal once it has printed everything.
 */
export const programPages = [
  'docs/start/getting-started.md',
  'docs/build/avro.md',
  'docs/build/client.md',
  'docs/build/offsets.md',
  'docs/build/consuming.md',
  'docs/build/dead-letter-queues.md',
  'docs/build/deduplication.md',
  'docs/build/error-handling.md',
  'docs/build/flows.md',
  'docs/build/job-status.md',
  'docs/build/producing.md',
  'docs/build/protobuf-json-schema.md',
  'docs/build/queue-handlers.md',
  'docs/build/queue-limits.md',
  'docs/build/queues.md',
  'docs/build/repeating-jobs.md',
  'docs/build/tracing.md',
  'docs/build/transactions.md',
  'docs/build/zod.md',
  'docs/build/request-reply.md',
]

/** Each block is a Vitest file, run by `integration/testkit/doc-examples.test.ts`. */
export const vitestPages = [
  'docs/build/testing.md',
  'docs/build/stream-processing.md',
  'docs/build/streams-operations.md',
  'docs/build/streams-joins.md',
  'docs/build/streams-windows.md',
]

/** Each block is a complete program, or a module that its first line names. Other tests run some of these pages. */
export const typeCheckedPages = [
  'docs/build/postgres-pipeline.md',
  'docs/build/postgres-sink.md',
  'docs/build/postgres-source.md',
  'docs/build/scheduled-records.md',
  'docs/build/schema-registry.md',
  'docs/migrate/from-job-queues.md',
  'docs/migrate/from-kafkajs.md',
  'docs/build/graceful-shutdown.md',
  'docs/reference/queue-calls.md',
  'docs/start/tutorial.md',
]

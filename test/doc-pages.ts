/** The pages of the manual whose `ts` blocks are tested. To test a new page, add it to one list. All three lists are type-checked. */

/**
 * Run by `integration/app/sdk/guide.test.ts`, in order, on one single-broker cluster per page. The first block is prepended to each later one.
 * A comment after or below a `console.log` is its expected output. A block that mentions SIGTERM gets that signal once it has printed everything.
 */
export const programPages = [
  'docs/getting-started.md',
  'docs/guides/avro.md',
  'docs/guides/client-configuration.md',
  'docs/guides/consumer-loops.md',
  'docs/guides/consuming.md',
  'docs/guides/dead-letter-queues.md',
  'docs/guides/deduplication.md',
  'docs/guides/error-handling.md',
  'docs/guides/flows.md',
  'docs/guides/job-status.md',
  'docs/guides/producing.md',
  'docs/guides/protobuf-json-schema.md',
  'docs/guides/queue-batches.md',
  'docs/guides/queue-keys.md',
  'docs/guides/queue-limits.md',
  'docs/guides/queues.md',
  'docs/guides/rebalances.md',
  'docs/guides/repeating-jobs.md',
  'docs/guides/schema-evolution.md',
  'docs/guides/tracing.md',
  'docs/guides/transactions.md',
  'docs/guides/zod.md',
  'docs/recipes/request-reply.md',
  'docs/recipes/zod-registry.md',
]

/** Each block is a Vitest file, run by `integration/testkit/doc-examples.test.ts`. */
export const vitestPages = [
  'docs/guides/skipped-time.md',
  'docs/guides/stream-processing.md',
  'docs/guides/streams-async.md',
  'docs/guides/streams-changes.md',
  'docs/guides/streams-joins.md',
  'docs/guides/streams-time.md',
  'docs/guides/streams-windows.md',
  'docs/guides/testing.md',
  'docs/guides/virtual-time.md',
]

/** Each block is a complete program, or a module that its first line names. Other tests run some of these pages. */
export const typeCheckedPages = [
  'docs/guides/client-security.md',
  'docs/guides/postgres-pipeline.md',
  'docs/guides/postgres-sink.md',
  'docs/guides/postgres-source.md',
  'docs/guides/scheduled-records.md',
  'docs/guides/schema-registry.md',
  'docs/migration/from-job-queues.md',
  'docs/migration/from-kafkajs.md',
  'docs/recipes/graceful-shutdown.md',
  'docs/recipes/nestjs.md',
  'docs/reference/queue-calls.md',
  'docs/tutorial.md',
]

/** Keeps `application.ts` complete, so that `every-feature.test.ts` covers every feature that creates a topic. */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

test('every file that creates a topic is one whose topics the application has', () => {
  const root = new URL('../../../../../../src/', import.meta.url)
  const creates = /^(?! *\/?\*).*(admin\.createTopic\(|'create-topics', |[cC]reateTopics\()/m
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && !/^(testkit|console)\//.test(file))
    .filter((file) => creates.test(readFileSync(new URL(file, root), 'utf8')))
  // A new file here needs a role in `cluster/ownership/core` and a use in `application.ts`, unless a user names the topic.
  const ofUsers = [
    'app/apply/reconciler.ts',
    'app/cli/commands/data/topic.ts',
    'features/postgres/sdk/source/tables/captured-tables.ts',
    'app/web/api/topics.ts',
    'cluster/controller/core/topics/create.ts',
    'protocol/kafka/core/apis/admin/topics.ts',
    'features/tiered-storage/restore/restore.ts',
    'client/admin/admin.ts',
    'client/option-checks.ts',
    'features/queues/client/jobs/queue-declarer.ts',
  ]
  expect(files.filter((file) => !ofUsers.includes(file)).toSorted()).toEqual([
    'features/mirrors/core/controller/sync.ts',
    'features/postgres/sdk/outbox/ledger.ts',
    'features/postgres/sdk/status-reporter.ts',
    'features/queues/client/admin/dead-letters/dead-letter-topic.ts',
    'features/queues/client/worker/retry-topic.ts',
    'features/schemas/core/controller.ts',
    'features/streams/broker/streams-groups.ts',
    'features/streams/client/plan/task-planner.ts',
    'log/broker/handlers/find-coordinator.ts',
    'log/broker/handlers/metadata.ts',
    'node/client/audit-topic.ts',
  ])
})

/** Keeps `application.ts` complete, so that `every-feature.test.ts` covers every feature that creates a topic. */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

test('every file that creates a topic is one whose topics the application has', () => {
  const root = new URL('../../../../../src/', import.meta.url)
  const creates = /^(?! *\/?\*).*(admin\.createTopic\(|'create-topics', |[cC]reateTopics\()/m
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((file) => /^(core|engine|edge|app)\/.*\.ts$/.test(file))
    .filter((file) => creates.test(readFileSync(new URL(file, root), 'utf8')))
  // A new file here needs a role in `core/ownership` and a use in `application.ts`, unless a user names the topic.
  const ofUsers = [
    'app/apply/reconciler.ts',
    'app/cli/commands/data/topic.ts',
    'app/postgres/source/captured-tables.ts',
    'app/web/api/topics.ts',
    'core/controller/topics/create.ts',
    'core/wire/apis/topics.ts',
    'engine/restore/restore.ts',
    'engine/broker/handlers/metadata.ts',
    'engine/client/admin/admin.ts',
    'engine/client/option-checks.ts',
    'engine/client/queue/jobs/queue-declarer.ts',
  ]
  expect(files.filter((file) => !ofUsers.includes(file)).toSorted()).toEqual([
    'app/postgres/status-reporter.ts',
    'core/controller/mirrors/sync.ts',
    'core/controller/topics/take-over-schemas.ts',
    'engine/broker/broker.ts',
    'engine/broker/handlers/auto-create.ts',
    'engine/broker/handlers/find-coordinator.ts',
    'engine/client/queue/admin/dead-letter-topic.ts',
    'engine/client/queue/worker/retry-topic.ts',
    'engine/coordinator/heartbeat-handler.ts',
    'engine/node-client/audit-topic.ts',
    'engine/streams/plan/task-planner.ts',
  ])
})

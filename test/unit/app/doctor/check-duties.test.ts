/** Tests how the brokers' reports of their background duties are merged when some are missing or disagree. */
import { expect, test } from 'vitest'
import { checkDuties, type HealthReports } from '../../../../src/app/doctor/check-duties.ts'
import { type BrokerHealth } from '../../../../src/protocol/core/api/health.ts'

function report(duty: string, ...conditions: readonly string[]): BrokerHealth {
  return {
    duties: [{ duty, problems: conditions.map((condition) => ({ condition, topics: [] })) }],
  }
}

const off = { duties: [] }
const restorePoint = { ageMs: 0, topicCount: 1, omittedTopicCount: 0, lacksCredentials: false }
const backedUp = { ...report('backups'), restorePoint }

test.each<[string, readonly NonNullable<ReturnType<HealthReports['get']>>[], readonly string[]]>([
  ['a broker does not respond', [backedUp, 'unresponsive'], ['BAD duties']],
  [
    'only the broker that takes the restore points does not respond',
    ['unresponsive', off],
    ['BAD duties'],
  ],
  [
    'one broker fails and a later one works',
    [report('mirrors', 'waiting'), report('mirrors')],
    ['note backups', 'BAD mirrors'],
  ],
  [
    'one broker fails and another is silent',
    [report('mirrors', 'waiting'), 'unresponsive'],
    ['BAD mirrors', 'BAD duties'],
  ],
  [
    'a broker has not yet seen the first restore point',
    [backedUp, report('backups', 'missing')],
    ['ok backups'],
  ],
  [
    'backups are on only on a broker that does not take them',
    [off, report('backups', 'missing')],
    ['BAD backups'],
  ],
  [
    'the credentials are left out',
    [{ ...backedUp, restorePoint: { ...restorePoint, lacksCredentials: true } }],
    ['note backups'],
  ],
  ['a newer release reports a new condition', [report('backups', 'haunted')], ['BAD backups']],
  [
    'a newer release reports a new duty',
    [backedUp, report('laundry', 'stale')],
    ['ok backups', 'BAD laundry'],
  ],
])('the findings when %s', (_, reports, expected) => {
  const findings = checkDuties(new Map(reports.map((each, index) => [index + 1, each])), [])
  const labels = findings.map(
    ({ isOk, isNote, check }) => `${isNote ? 'note' : isOk ? 'ok' : 'BAD'} ${check}`,
  )
  expect(labels).toEqual(expected)
})

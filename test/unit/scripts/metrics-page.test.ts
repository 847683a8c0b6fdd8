/** Tests the sections of the metrics reference. */
import { expect, test } from 'vitest'
import { metricsPage } from '../../../scripts/docs/metrics.ts'

const { text, problems } = metricsPage()

test('every metric has a section and a description', () => {
  expect(problems).toEqual([])
})

test.each([
  ['sluice_backup_restore_point_age_seconds', 'Backups'],
  ['sluice_backup_interval_seconds', 'Backups'],
  ['sluice_share_group_scheduled_records', 'Scheduled records'],
  ['process_open_fds', 'Process'],
])('%s is listed under %s', (name, heading) => {
  const section = text.split('\n## ').find((one) => one.includes(`\n| \`${name}\` |`))
  expect(section?.split('\n')[0]).toBe(heading)
})

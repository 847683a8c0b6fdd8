/**
 * The `streams` check of `sluice doctor`: the discarded records and watermarks of running applications. The counts
 * include past records and may be intended, so they are notes and not failures.
 */
import { commandLine } from '../../../base/command-line.ts'
import { SluiceError } from '../../../client/errors.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { fetchAppStatus, listApplications } from '../client/plan/app-status.ts'
import { type StreamsClient } from '../client/streams-options.ts'
import { describeDiscards, describeWatermark } from './streams-status.ts'
import { type Finding, note, ok } from '../../../app/doctor/finding.ts'

const concurrencyMax = 8

export async function checkStreams(
  client: StreamsClient,
  timeoutMs: number,
): Promise<readonly Finding[]> {
  // Other checks report brokers that do not respond.
  const groups = await listApplications(client.admin, timeoutMs).catch(() => [])
  const running = groups.filter(({ state }) => state !== 'Empty')
  return mapBounded(concurrencyMax, running, async ({ groupId: id }) => {
    try {
      const { operators, watermarks } = await fetchAppStatus(client.connection(), id, timeoutMs)
      const times = watermarks.map((each) => ` ${describeWatermark(each)}.`).join('')
      if (operators.length === 0)
        return ok('streams', `Application ${id} reports no discarded records.${times}`)
      const counts = operators.map(describeDiscards).join('. ')
      const next = commandLine('streams describe', [id])
      return note(
        'streams',
        `Application ${id} has late, dropped or unmatched records. ${counts}.${times} For details: ${next}`,
      )
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      return note('streams', `Application ${id} cannot be checked: ${cause.message}`)
    }
  })
}

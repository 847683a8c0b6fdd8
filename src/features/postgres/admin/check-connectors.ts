/** The `connectors` check of `sluice doctor`: the state, lag and errors of the PostgreSQL connectors. */
import { commandLine } from '../../../base/command-line.ts'
import { counted } from '../../../base/counted.ts'
import { type ConnectorStatus, readConnectors } from '../sdk/status.ts'
import { type ReadingClient } from '../sdk/topic-reader.ts'
import { bad, type Finding, note, ok } from '../../../app/doctor/finding.ts'
import { formatBytes, formatDuration } from '../../../app/doctor/format-units.ts'

const check = 'connectors'
const lagMsMax = 300_000

export async function checkConnectors(
  client: ReadingClient,
  timeoutMs: number,
): Promise<readonly Finding[]> {
  // Other checks report a cluster that does not respond.
  return (await readConnectors(client, timeoutMs).catch(() => [])).map(connectorFinding)
}

export function formatLag({ kind, lag, isOutbox }: ConnectorStatus): string {
  if (lag === null) return 'unknown'
  if (isOutbox === true) return counted(lag, 'row')
  return kind === 'source' ? `${formatBytes(lag)} of WAL` : counted(lag, 'offset')
}

export function connectorFinding(status: ConnectorStatus): Finding {
  const { name, kind, state, error, lagMs, recordCount, rejectedCount } = status
  const subject = `${kind === 'source' ? 'Source' : 'Sink'} ${name}`
  const backlog = status.isOutbox === true ? 'its outbox is not delivered' : 'its slot retains WAL'
  const wal = kind === 'source' ? `, and ${backlog}` : ''
  const restart = `Start it, or run: ${commandLine('connector remove', [name])} --database URL`
  const [first, ...others] = status.failedTables
  if (first !== undefined && (state === 'running' || state === 'snapshot')) {
    const more = others.length === 0 ? '' : ` and ${counted(others.length, 'other table')}`
    return bad(check, `${subject} is not capturing ${first.table}${more}: ${first.error}`)
  }
  // A sink also waits during its own long statements, such as `ALTER TABLE`, and fails the check by its lag.
  const isBehind = lagMs !== null && lagMs > lagMsMax
  if (status.unresponsiveMs !== undefined && !isBehind)
    return (kind === 'source' ? bad : note)(
      check,
      `${subject} has had no response from PostgreSQL for ${formatDuration(status.unresponsiveMs)}. Check the database, its locks and the network.`,
    )
  switch (state) {
    case 'failed':
      return bad(check, `${subject} has failed: ${error ?? ''}`)
    case 'retrying':
      return bad(check, `${subject} is retrying: ${error ?? ''}`)
    case 'offline':
      return bad(check, `${subject} no longer reports its status${wal}. ${restart}`)
    case 'stopped':
      return (kind === 'source' ? bad : note)(check, `${subject} is stopped${wal}. ${restart}`)
    case 'snapshot':
      return ok(
        check,
        `${subject} is taking a snapshot, and has written ${counted(recordCount, 'record')}.`,
      )
    case 'standby':
      return ok(check, `${subject} is a standby: another instance is active.`)
    case 'unknown':
      return note(
        check,
        `${subject} cannot be checked: ${error ?? 'it has not reported a status.'}`,
      )
    case 'running':
  }
  if (status.isOutbox === true && rejectedCount > 0)
    return bad(
      check,
      `${subject} is retrying ${counted(rejectedCount, 'row')} in sluice.outbox_failed. The first is ${error ?? ''}`,
    )
  if (isBehind)
    return bad(
      check,
      `${subject} is ${formatDuration(lagMs)} behind (${formatLag(status)}). Check its warnings and the load of its host and database.`,
    )
  const running =
    status.lag === null
      ? `${subject} is running.`
      : `${subject} is running, with a lag of ${formatLag(status)}.`
  if (rejectedCount === 0) return ok(check, running)
  return note(
    check,
    `${running} It has rejected ${counted(rejectedCount, 'record')}, most recently ${error ?? ''}`,
  )
}

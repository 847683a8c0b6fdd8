/** Lists the lag, invalid rows and location of each Iceberg table in `sluice doctor`. The brokers report its failures. */
import { counted } from '../../../base/counted.ts'
import { type TableDescription } from '../core/api/tables.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import { SluiceError } from '../../../client/errors.ts'
import { bad, type Finding, note, ok } from '../../../app/doctor/finding.ts'
import { type Diagnosis } from '../../../app/cli/cli-feature.ts'

const shownTablesMax = 20

/** It reads the warehouse, so the console's overview, which polls, leaves it to the Tables page. */
async function checkTables(admin: Admin, timeoutMs: number): Promise<readonly Finding[]> {
  try {
    const tables = await admin.tables.list({ timeoutMs })
    const moreCount = tables.length - shownTablesMax
    const more = `${counted(moreCount, 'more table')} can be seen with: sluice table list`
    return [
      ...tables.slice(0, shownTablesMax).map(findingOf),
      ...tables
        .flatMap(({ name, warnings = [] }) =>
          warnings.map((text) => note('table', `Table ${name}: ${text}`)),
        )
        .slice(0, shownTablesMax),
      ...(moreCount > 0 ? [note('table', more)] : []),
    ]
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    return [
      {
        ...note('table', `The Iceberg tables cannot be listed: ${cause.message}`),
        condition: 'failing',
      },
    ]
  }
}

/** A writer reports a hung warehouse only once its request times out, but a read of the table shows it at once. */
export async function diagnoseTables(admin: Admin, timeoutMs: number): Promise<Diagnosis> {
  const findings = await checkTables(admin, timeoutMs)
  const isInDoubt = findings.some(({ condition }) => condition !== undefined)
  return { findings, ...(isInDoubt && { doubtedCheck: 'tables' }) }
}

function findingOf({ name, state, reason, lag, contents }: TableDescription): Finding {
  if (state === 'failing')
    return {
      ...bad('table', `The table ${name} is failing: ${reason ?? 'see sluice table list'}`),
      condition: state,
    }
  const facts = [
    ...(state === 'running' || lag !== undefined ? [`lag ${lag ?? 'unknown'}`] : []),
    ...(contents === undefined
      ? []
      : [
          counted(contents.rowCount, 'row'),
          `${contents.invalidRowCount} invalid`,
          `at ${contents.location}`,
        ]),
  ]
  const message = `The table ${name} ${state === 'topic-deleted' ? 'has no topic' : `is ${state}`}${facts.length === 0 ? '.' : `: ${facts.join(', ')}`}`
  const isFine =
    state === 'running' &&
    lag !== undefined &&
    contents?.invalidRowCount === 0 &&
    contents.skippedOffsetCount === 0
  return isFine ? ok('table', message) : note('table', message)
}

/** The errors of the connectors. `DATABASE_UNAVAILABLE` is retried, and `CONNECTOR_FAILED` needs an operator. */
import { commandLine } from '../../../base/command-line.ts'
import { ConnectionSettingsError } from '../core/connection-settings.ts'
import { SluiceError } from '../../../app/sdk/index.ts'

export function connectorError(message: string, cause?: unknown): SluiceError {
  return new SluiceError('CONNECTOR_FAILED', message, { cause })
}

/** For a source that cannot continue from its position. `first` is a step that must precede the new snapshot. */
export function resnapshotError(name: string, problem: string, first?: string): SluiceError {
  const steps = first === undefined ? 'To continue' : `${first} Then, to continue`
  return connectorError(
    `${problem}. ${steps} from a new snapshot, run this and start the source again: ${commandLine('connector resnapshot', [name])}`,
  )
}

/** The step before a snapshot that cannot be reconciled with a topic's records. */
export function deleteTopicStep(topic: string): string {
  return `Delete the topic (${commandLine('topic delete', [topic])}) and empty its downstream copies.`
}

/** The SQLSTATE of a failed statement, or an empty string for another error. */
export function sqlStateOf(error: unknown): string {
  const cause = error instanceof SluiceError ? error.cause : error
  return cause instanceof Error && 'severity' in cause && 'code' in cause ? String(cause.code) : ''
}

/** Connection loss, deadlock, lack of resources, shutdown, a lock timeout, a busy slot, or a primary that was demoted. */
const transientStates = /^(08(?!P01)|40|53[0-3]|57(?!P04)|55P03|55006|25006|25P03)/

/** The driver reports failed SCRAM and TLS handshakes without a SQLSTATE. */
const setupProblems =
  /SASL|certificate|CRL|support SSL|SSL routines.*(alert|version|protocol)|authenticationOk message/i

export function databaseError(cause: unknown, address: string): SluiceError {
  if (cause instanceof SluiceError) return cause
  const state = sqlStateOf(cause)
  const first: unknown = cause instanceof AggregateError ? cause.errors[0] : cause
  const parts = ['message', 'detail', 'hint'].map((name): unknown =>
    Reflect.get(Object(first), name),
  )
  const text = parts
    .flatMap((part) => (typeof part === 'string' ? part.slice(0, 500).replace(/\.$/, '') : []))
    .join('. ')
  const message = `PostgreSQL at ${address}: ${text}`
  if (cause instanceof ConnectionSettingsError) return connectorError(message)
  if (state === '' ? !setupProblems.test(text) : transientStates.test(state))
    return new SluiceError('DATABASE_UNAVAILABLE', message, { cause })
  if (state === '28P01')
    return connectorError(`${message}. Set PGPASSWORD, or use --database-password-file`, cause)
  return connectorError(
    state === '' && !text.includes('SASL')
      ? `${message}. Check sslmode and sslrootcert in the URL`
      : message,
    cause,
  )
}

/** How to change settings that need a restart. Managed services do not allow `ALTER SYSTEM`. */
export function settingRemedy(settings: Readonly<Record<string, string | number>>): string {
  const entries = Object.entries(settings)
  const parameters = entries.map(([name, value]) =>
    name === 'wal_level'
      ? 'wal_level=logical (Amazon RDS and Aurora: rds.logical_replication=1; Cloud SQL: cloudsql.logical_decoding=on)'
      : `${name}=${value}`,
  )
  const sql = entries.map(([name, value]) => `ALTER SYSTEM SET ${name} = ${value};`)
  return `On a managed service, set ${parameters.join(' and ')} in its parameters, and restart it. Otherwise restart PostgreSQL after you run: ${sql.join(' ')}`
}

/** Adds the SQL that fixes a statement's error, if it has this SQLSTATE. */
export async function withRemedy<T>(state: string, sql: string, work: Promise<T>): Promise<T> {
  try {
    return await work
  } catch (error) {
    if (!(error instanceof SluiceError) || sqlStateOf(error) !== state) throw error
    throw connectorError(`${error.message}. As an administrator, run: ${sql}`, error.cause)
  }
}

export const insufficientPrivilege = '42501'

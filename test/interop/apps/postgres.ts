/** Runs a private PostgreSQL server with logical decoding, on a free loopback port. */
import { execFile } from 'node:child_process'
import { chmod, chown, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { until } from '../../chaos/until.ts'
import { freePort } from '../../processes/free-port.ts'
import { isInstalled, outputOf } from '../external-programs.ts'
import { type Environment, type ProcessOptions } from './application.ts'

const limitMs = 120_000

export interface Postgres {
  readonly port: number
  /** Runs statements as the user `postgres` in the database `postgres`. */
  readonly execute: (sql: string) => Promise<void>
  /** Returns the rows of a query, with spaces between their columns. */
  readonly query: (sql: string) => Promise<readonly string[]>
}

export async function startPostgres({
  dir,
  spawn,
}: Pick<Environment, 'dir' | 'spawn'>): Promise<Postgres> {
  if (!isInstalled('pg_config', '--bindir'))
    throw new Error('pg_config is not in PATH. Install the PostgreSQL server.')
  const bin = (await outputOf('pg_config', ['--bindir'])).trim()
  const data = join(dir, 'postgres')
  await mkdir(data)
  const owner = await unprivilegedOwner(dir, data)
  const init = ['--pgdata', data, '--username=postgres', '--auth=trust', '--no-sync', '--no-locale']
  await promisify(execFile)(join(bin, 'initdb'), init, { cwd: dir, ...owner.user })
  const port = await freePort()
  const settings = [
    `--port=${port}`,
    '--listen_addresses=127.0.0.1',
    '--unix_socket_directories=',
    '--wal_level=logical',
  ]
  // With SIGQUIT the server ends its child processes and does not wait for clients.
  const command = [join(bin, 'postgres'), '-D', data, ...settings]
  spawn('postgres', command, { ...owner, stopSignal: 'SIGQUIT' })
  const address = ['--host=127.0.0.1', `--port=${port}`, '--username=postgres']
  await until('PostgreSQL accepts connections', limitMs, async () =>
    outputOf(join(bin, 'pg_isready'), address).catch(() => undefined),
  )
  const psql = [...address, '--no-psqlrc', '--set=ON_ERROR_STOP=1']
  return {
    port,
    query: async (input) => {
      const format = ['--tuples-only', '--no-align', '--field-separator= ']
      return (await outputOf(join(bin, 'psql'), [...psql, ...format], { input, limitMs }))
        .trimEnd()
        .split('\n')
    },
    execute: async (input) => {
      await outputOf(join(bin, 'psql'), psql, { input, limitMs })
    },
  }
}

/** PostgreSQL does not run as root, so root gives the data directory to the user `postgres`. */
async function unprivilegedOwner(dir: string, data: string): Promise<ProcessOptions> {
  if (process.getuid?.() !== 0) return {}
  const uid = Number(await outputOf('id', ['-u', 'postgres']))
  const gid = Number(await outputOf('id', ['-g', 'postgres']))
  await chmod(dir, 0o711)
  await chown(data, uid, gid)
  return { user: { uid, gid } }
}

/** Runs a private PostgreSQL server with logical decoding, on a free loopback port. */
import { type ChildProcess, execFile, spawn as spawnProcess, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { chmod, chown, mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { until } from '../../chaos/until.ts'
import { freePort } from '../../processes/free-port.ts'
import { isInstalled, outputOf } from '../external-programs.ts'
import { type Environment, type ProcessOptions } from './application.ts'

const limitMs = 120_000

export interface Postgres {
  readonly port: number
  /** The directory of PostgreSQL's programs. */
  readonly bin: string
  readonly dataDir: string
  /** Stops the server without a checkpoint, and waits until it has recovered. `overrides` are like `--wal_level=replica`. */
  readonly crash: (...overrides: readonly string[]) => Promise<void>
  /** Runs statements as the user `postgres` in the database `postgres`. */
  readonly execute: (sql: string) => Promise<void>
  /** Returns the rows of a query, with spaces between their columns. */
  readonly query: (sql: string) => Promise<readonly string[]>
}

/** Undefined if the server is not installed. `pg_config` also comes with the client library alone. */
export function postgresBin(): string | undefined {
  const { status, stdout } = spawnSync('pg_config', ['--bindir'], { encoding: 'utf8' })
  return status === 0 && existsSync(join(stdout.trim(), 'initdb')) ? stdout.trim() : undefined
}

/** Installs Debian's package if the server is missing and this is root. */
export function installPostgres(): void {
  if (
    postgresBin() !== undefined ||
    process.getuid?.() !== 0 ||
    !isInstalled('apt-get', '--version')
  )
    return
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }
  for (const args of [['update'], ['install', '-y', '--no-install-recommends', 'postgresql']])
    spawnSync('apt-get', args, { env, stdio: 'inherit' })
}

export async function startPostgres({
  dir,
  spawn,
}: Pick<Environment, 'dir' | 'spawn'>): Promise<Postgres> {
  const bin = postgresBin()
  if (bin === undefined) throw new Error('Install the PostgreSQL server, with pg_config in PATH.')
  const data = join(dir, 'postgres')
  await mkdir(data)
  const owner = await unprivilegedOwner(dir, data)
  const init = ['--pgdata', data, '--username=postgres', '--auth=trust', '--no-sync', '--no-locale']
  await promisify(execFile)(join(bin, 'initdb'), [...init, '--encoding=UTF8'], {
    cwd: dir,
    ...owner.user,
  })
  const port = await freePort()
  const settings = [
    `--port=${port}`,
    '--listen_addresses=127.0.0.1',
    '--unix_socket_directories=',
    '--wal_level=logical',
  ]
  // With SIGQUIT the server ends its child processes and does not wait for clients.
  const command = [join(bin, 'postgres'), '-D', data, ...settings]
  const address = ['--host=127.0.0.1', `--port=${port}`, '--username=postgres']
  const start = async (overrides: readonly string[]): Promise<void> => {
    spawn('postgres', [...command, ...overrides], { ...owner, stopSignal: 'SIGQUIT' })
    await until('PostgreSQL accepts connections', limitMs, async () =>
      outputOf(join(bin, 'pg_isready'), address).catch(() => undefined),
    )
  }
  await start([])
  const psql = [...address, '--no-psqlrc', '--set=ON_ERROR_STOP=1']
  return {
    port,
    bin,
    dataDir: data,
    crash: async (...overrides) => {
      const pidFile = join(data, 'postmaster.pid')
      process.kill(Number.parseInt(await readFile(pidFile, 'utf8')), 'SIGQUIT')
      await until('PostgreSQL has stopped', limitMs, async () =>
        Promise.resolve(!existsSync(pidFile) || undefined),
      )
      await start(overrides)
    },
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

/** Starts a server in a temporary directory, which `stop` removes. */
export async function startTemporaryPostgres(): Promise<
  Postgres & { readonly stop: () => Promise<void> }
> {
  const dir = await mkdtemp(join(tmpdir(), 'sluice-postgres-'))
  let server: ChildProcess | undefined
  const stop = async (): Promise<void> => {
    if (server?.kill('SIGQUIT') === true) await once(server, 'exit')
    await rm(dir, { recursive: true })
  }
  const spawn: Environment['spawn'] = (_name, [program = '', ...args], { user } = {}) => {
    server = spawnProcess(program, args, { cwd: dir, stdio: 'ignore', ...user })
  }
  try {
    return { ...(await startPostgres({ dir, spawn })), stop }
  } catch (error) {
    await stop()
    throw error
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

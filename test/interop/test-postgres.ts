/** A private PostgreSQL server that stops when the current test ends. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { type Postgres, startPostgres } from './apps/postgres.ts'

export async function startTestPostgres(): Promise<Postgres> {
  const dir = mkdtempSync(join(tmpdir(), 'sluice-postgres-'))
  return startPostgres({
    dir,
    spawn: (_name, [program = '', ...args], { user, stopSignal } = {}) => {
      const server = spawn(program, args, { cwd: dir, stdio: 'ignore', ...user })
      onTestFinished(async () => {
        if (server.kill(stopSignal)) await once(server, 'exit')
        rmSync(dir, { recursive: true })
      })
    },
  })
}

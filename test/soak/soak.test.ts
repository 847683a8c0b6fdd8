/** Two minutes of `npm run soak`. It runs in a child process, because a run does not close all of its clients. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const program = fileURLToPath(new URL('../../scripts/soak.ts', import.meta.url))

/** Longer than the limit that the run enforces itself. */
const timeoutMs = 22 * 60_000

test(
  'every feature makes progress under node faults, and the restored cluster equals its source',
  async () => {
    const output = await mkdtemp(join(tmpdir(), 'sluice-soak-evidence-'))
    const args = [program, '--minutes', '2', '--seed', 'ci', '--output', output, '--no-build']
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    const [printed, errors] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'exit'),
    ])
    expect(child.exitCode, printed + errors).toBe(0)
    expect(printed).toMatch(/compared after the restore: [1-9]/)
    expect(await readFile(join(output, 'report.html'), 'utf8')).toContain(
      'too short to evaluate growth',
    )
    await rm(output, { recursive: true })
  },
  timeoutMs,
)

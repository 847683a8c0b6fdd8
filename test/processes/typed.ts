/** Runs the lines that pages and messages give people to type, as a shell takes them. */
import { spawnSync } from 'node:child_process'
import { expect } from 'vitest'
import { sluice } from './command.ts'

interface Place {
  readonly bootstrap: string
  readonly cwd?: string
  readonly env?: Readonly<Record<string, string>>
}

/** In the shell `sluice` only hands over its words and its input, so that the command can run in a kept process. */
const functions = `sluice() { printf '%s\\0' "$@" >&3; cat >&3; }; npx() { "$@"; }`

/** Runs one line with at most one `sluice` in it, at its end. Expects it to succeed, and returns what it prints. */
export async function typed(
  line: string,
  { bootstrap, cwd = process.cwd(), env = {} }: Place,
): Promise<string> {
  const shell = spawnSync('sh', ['-c', `${functions}; ${line}`], {
    cwd,
    env: { ...process.env, ...env },
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  })
  const words = (shell.output[3] ?? '').split('\0')
  const input = words.pop() ?? ''
  const { status, stdout, stderr } =
    words.length === 0
      ? shell
      : await sluice(['--bootstrap', bootstrap, ...words], { input, cwd, env })
  expect(status, `${line}\n${stdout}${stderr}`).toBe(0)
  return stdout
}

/**
 * Detects and runs external programs that may not be installed. Tests that need a missing program are skipped, and
 * their titles say how to install it.
 */
import { spawn, spawnSync } from 'node:child_process'

/** Returns whether the program exits with status 0 for these arguments. */
export function isInstalled(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: 'ignore', timeout: 20_000 }).status === 0
}

/** Runs a program and returns its stdout. Rejects with its stderr if it fails. */
export async function outputOf(
  program: string,
  args: readonly string[],
  options: { readonly input?: string; readonly cwd?: string; readonly limitMs?: number } = {},
): Promise<string> {
  const child = spawn(program, args, { cwd: options.cwd, timeout: options.limitMs ?? 30_000 })
  const printed = { stdout: '', stderr: '' }
  child.stdout.on('data', (chunk: Buffer) => (printed.stdout += chunk.toString()))
  child.stderr.on('data', (chunk: Buffer) => (printed.stderr += chunk.toString()))
  child.stdin.on('error', () => undefined) // the program may exit without reading
  child.stdin.end(options.input ?? '')
  const status = await new Promise<number | null>((resolve, reject) => {
    child.on('error', reject)
    child.on('close', resolve)
  })
  if (status === 0) return printed.stdout
  throw new Error(`${program} exited with status ${String(status)}: ${printed.stderr}`)
}

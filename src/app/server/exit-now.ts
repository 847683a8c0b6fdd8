/** Ends a node's process although file operations may still be in flight. */
import { spawnSync } from 'node:child_process'

const killTimeoutMs = 5000

/** `process.exit` waits for every thread of the pool, and so for a hung disk. Replacing the program ends those threads. */
export function exitNow(status: number): never {
  const words = [process.execPath, '-e', `process.exit(${status})`]
  process.execve?.(process.execPath, words, plainEnvironment())
  process.exit(status)
}

/**
 * Ends the process after an incomplete shutdown. A child sends the signal, because Node.js writes its compile cache,
 * possibly to the hung disk, before it exits or signals itself. PID 1 of a container survives, and exits with `status`.
 */
export function killProcess(status: number): never {
  spawnSync(process.execPath, ['-e', `process.kill(${process.pid}, 'SIGKILL')`], {
    env: plainEnvironment(),
    stdio: 'ignore',
    timeout: killTimeoutMs,
  })
  exitNow(status)
}

function plainEnvironment(): NodeJS.ProcessEnv {
  const { NODE_OPTIONS: _options, NODE_COMPILE_CACHE: _cache, ...env } = process.env
  return env
}

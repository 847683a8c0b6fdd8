/** Compiles the C sources of the power-loss simulation into a directory that the caller removes. */
import { execFileSync } from 'node:child_process'
import path from 'node:path'

/** The host's C compiler, or undefined if there is none. Tests that need a compiler report its absence. */
export const compiler: string | undefined = ['gcc', 'cc', 'clang'].find((name) => {
  try {
    execFileSync(name, ['--version'], { stdio: 'ignore' })
    return true
  } catch {
    return false
  }
})

/** Compiles `shim.c` to a shared library or `probe.c` to an executable, and returns the output path. */
export function compile(source: 'shim.c' | 'probe.c', directory: string): string {
  if (compiler === undefined) throw new Error('no C compiler found')
  const isLibrary = source === 'shim.c'
  const output = path.join(directory, isLibrary ? 'shim.so' : 'probe')
  const flags = ['-std=gnu23', '-Wall', '-Wextra', '-Werror', '-O1', '-o', output]
  const from = path.join(import.meta.dirname, source)
  execFileSync(compiler, [
    ...flags,
    ...(isLibrary ? ['-fPIC', '-shared'] : []),
    from,
    '-ldl',
    '-lpthread',
  ])
  return output
}

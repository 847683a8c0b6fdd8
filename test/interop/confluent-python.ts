/** Runs a Python program of `registry/` with `confluent-kafka`, which pip downloads once. */
import { outputOf } from './external-programs.ts'
import { confluentPython } from './registry/python-packages.ts'

const limitMs = 280_000

/** Passes the registry's URL as the argument, and returns the program's stdout. */
export async function runWithConfluentKafka(
  name: string,
  url: string,
  input: string,
): Promise<string> {
  const dir = await confluentPython()
  const program = new URL(`registry/${name}`, import.meta.url).pathname
  return outputOf('env', [`PYTHONPATH=${dir}`, 'python3', program, url], { input, limitMs })
}

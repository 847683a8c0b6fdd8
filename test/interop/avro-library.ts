/** Runs a Java program of this directory with Apache Avro's library, which Maven downloads once. */
import { join } from 'node:path'
import { outputOf } from './external-programs.ts'
import { mavenJars } from './maven.ts'

export const avroVersion = '1.12.2'

/** Returns the program's stdout. */
export async function runWithAvro(name: string, input: string): Promise<string> {
  const dir = await mavenJars([`org.apache.avro:avro:${avroVersion}`])
  const program = new URL(name, import.meta.url).pathname
  const args = ['-XX:TieredStopAtLevel=1', '-cp', join(dir, '*'), program]
  return outputOf('java', args, { input, limitMs: 120_000 })
}

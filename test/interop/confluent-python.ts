/** Runs a Python program of `registry/` with `confluent-kafka`, which pip downloads once. */
import { cachedDownload } from './download-cache.ts'
import { outputOf } from './external-programs.ts'

const limitMs = 280_000

/** Passes the registry's URL as the argument, and returns the program's stdout. */
export async function runWithConfluentKafka(
  name: string,
  url: string,
  input: string,
): Promise<string> {
  const dir = await cachedDownload('confluent-kafka-2.16.2', async (to) => {
    const requirement = 'confluent-kafka[avro,json,protobuf,schemaregistry]==2.16.2'
    const args = ['-m', 'pip', 'install', '--quiet', '--no-compile', '--target', to, requirement]
    await outputOf('python3', args, { limitMs })
  })
  const program = new URL(`registry/${name}`, import.meta.url).pathname
  return outputOf('env', [`PYTHONPATH=${dir}`, 'python3', program, url], { input, limitMs })
}

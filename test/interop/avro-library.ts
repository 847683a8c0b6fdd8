/** Runs a Java program of this directory with Apache Avro's library, which Maven downloads once. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { cachedDownload } from './download-cache.ts'
import { outputOf } from './external-programs.ts'

export const avroVersion = '1.12.2'
const pom = `<project><modelVersion>4.0.0</modelVersion><groupId>sluice</groupId><artifactId>interop</artifactId><version>1</version>
<dependencies><dependency><groupId>org.apache.avro</groupId><artifactId>avro</artifactId><version>${avroVersion}</version></dependency></dependencies></project>`

/** Returns the program's stdout. */
export async function runWithAvro(name: string, input: string): Promise<string> {
  const dir = await cachedDownload(`avro-${avroVersion}`, async (to) => {
    await writeFile(join(to, 'pom.xml'), pom)
    const args = ['-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${to}`]
    await outputOf('mvn', args, { cwd: to, limitMs: 280_000 })
  })
  const program = new URL(name, import.meta.url).pathname
  const args = ['-XX:TieredStopAtLevel=1', '-cp', join(dir, '*'), program]
  return outputOf('java', args, { input, limitMs: 120_000 })
}

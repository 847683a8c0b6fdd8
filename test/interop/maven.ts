/** Downloads Java libraries with Maven, once. */
import { createHash } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { cachedDownload } from './download-cache.ts'
import { outputOf } from './external-programs.ts'

/** Returns a directory with the jars of `libraries`, each `group:artifact:version`, and of their runtime dependencies. */
export async function mavenJars(libraries: readonly string[]): Promise<string> {
  const dependencies = libraries.map((library) => {
    const [group, artifact, version] = library.split(':')
    return `<dependency><groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version></dependency>`
  })
  const pom = `<project><modelVersion>4.0.0</modelVersion><groupId>sluice</groupId><artifactId>interop</artifactId><version>1</version>
<dependencies>${dependencies.join('\n')}</dependencies></project>`
  const digest = createHash('sha256').update(pom).digest('hex').slice(0, 8)
  return cachedDownload(`${libraries[0]?.split(':')[1]}-${digest}`, async (dir) => {
    await writeFile(join(dir, 'pom.xml'), pom)
    const goal = ['dependency:copy-dependencies', '-DincludeScope=runtime']
    // Maven prints its errors to stdout.
    const log = join(dir, 'maven.log')
    const args = ['-q', '-B', '--log-file', log, ...goal, `-DoutputDirectory=${dir}`]
    await outputOf('mvn', args, { cwd: dir, limitMs: 900_000 }).catch((cause: unknown) => {
      throw new Error(`Maven could not download ${libraries.join(', ')}. See ${log}.`, { cause })
    })
  })
}

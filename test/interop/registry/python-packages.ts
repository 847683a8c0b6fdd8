/** Installs the Python packages of the interoperability tests. Each function returns a directory for `PYTHONPATH`. */
import { cachedDownload } from '../download-cache.ts'
import { outputOf } from '../external-programs.ts'

export async function installed(name: string, ...args: readonly string[]): Promise<string> {
  // A compiled package loads only in the version of Python that installed it.
  const python = await outputOf('python3', [
    '-c',
    'import sys; print(sys.implementation.cache_tag)',
  ])
  return cachedDownload(`${name}-${python.trim()}`, async (dir) => {
    const pip = ['-m', 'pip', 'install', '--quiet', '--no-compile', '--target', dir]
    await outputOf('python3', [...pip, ...args], { limitMs: 280_000 })
  })
}

export async function confluentPython(): Promise<string> {
  return installed(
    'confluent-kafka-2.17.0',
    'confluent-kafka[avro,json,protobuf,schemaregistry]==2.17.0',
  )
}

/** Google's `protoc`, as a Python module. */
export async function pythonProtoc(): Promise<string> {
  return installed('grpcio-tools-1.86.1', '--no-deps', 'grpcio-tools==1.86.1')
}

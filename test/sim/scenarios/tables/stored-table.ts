/** Reads a table from the simulated object store as a query engine would, starting at its pointer. */
import { textOf } from '../../../../src/base/bytes.ts'
import { type Row } from '../../../../src/features/schemas/core/rows/cells.ts'
import { metadataPathOf, pointerPath } from '../../../../src/features/tables/core/table/layout.ts'
import {
  decodeManifestList,
  type ManifestSummary,
} from '../../../../src/features/tables/core/table/manifest-list.ts'
import {
  type DataFile,
  decodeManifest,
} from '../../../../src/features/tables/core/table/manifest.ts'
import { parseMetadata } from '../../../../src/features/tables/core/table/metadata-json.ts'
import {
  currentSchema,
  type Snapshot,
  type TableMetadata,
} from '../../../../src/features/tables/core/table/table-metadata.ts'
import { type TableEncoder } from '../../../../src/features/tables/ports.ts'

type Objects = ReadonlyMap<string, Uint8Array>

/** A file that the table references does not exist. */
export class MissingFileError extends Error {}

/** Every method throws `MissingFileError` if the table references a file that is gone. */
export class StoredTableView {
  /** The key of the table's directory. */
  readonly prefix: string
  readonly path: string
  readonly metadata: TableMetadata
  readonly #objects: Objects

  constructor(objects: Objects, pointerKey: string) {
    this.#objects = objects
    this.prefix = pointerKey.slice(0, -pointerPath.length)
    this.path = metadataPathOf(textOf(this.bytesOf(pointerPath)))
    this.metadata = parseMetadata(textOf(this.bytesOf(this.path)))
  }

  static all(objects: Objects): readonly StoredTableView[] {
    const pointers = [...objects.keys()].filter((key) => key.endsWith(pointerPath))
    return pointers.map((key) => new StoredTableView(objects, key))
  }

  bytesOf(path: string): Uint8Array {
    const bytes = this.#objects.get(this.prefix + path)
    if (bytes === undefined) throw new MissingFileError(`${path} does not exist`)
    return bytes
  }

  manifests(
    snapshot: Snapshot | undefined = this.metadata.snapshots.at(-1),
  ): readonly ManifestSummary[] {
    return snapshot === undefined ? [] : decodeManifestList(this.bytesOf(snapshot.manifestList))
  }

  files(manifests = this.manifests()): readonly DataFile[] {
    return manifests
      .flatMap(({ path, partitioning }) => decodeManifest(this.bytesOf(path), partitioning))
      .flatMap(({ status, file }) => (status === 'deleted' ? [] : [file]))
  }

  /** Takes the files' bytes before it first waits. */
  async rows(encoder: TableEncoder): Promise<readonly Row[]> {
    const files = this.files().map(({ path }) => this.bytesOf(path))
    const schema = currentSchema(this.metadata)
    return (await Promise.all(files.map(async (file) => encoder.read(file, schema)))).flat()
  }

  /** The paths that a reader of any retained snapshot may need. */
  referenced(): ReadonlySet<string> {
    const { history, rebuild } = this.metadata
    const snapshots = [...this.metadata.snapshots, ...(rebuild?.snapshots ?? [])]
    const manifests = new Map(
      snapshots.flatMap((one) => this.manifests(one)).map((one) => [one.path, one]),
    )
    return new Set([
      pointerPath,
      this.path,
      ...history.map(({ path }) => path),
      ...snapshots.map(({ manifestList }) => manifestList),
      ...manifests.keys(),
      ...this.files([...manifests.values()]).map(({ path }) => path),
    ])
  }

  unreferenced(): readonly string[] {
    const referenced = this.referenced()
    return [...this.#objects.keys()]
      .filter((key) => key.startsWith(this.prefix))
      .map((key) => key.slice(this.prefix.length))
      .filter((path) => !referenced.has(path))
  }
}

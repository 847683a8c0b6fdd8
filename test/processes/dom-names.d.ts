/**
 * The DOM types that playwright-core's declarations refer to. Including the whole `dom` library would also let server
 * code use `window`.
 */

interface Node {
  readonly nodeType: number
}
interface HTMLElement extends Node {
  readonly innerText: string
}
interface SVGElement extends Node {
  readonly ownerSVGElement: unknown
}
interface HTMLElementTagNameMap {
  readonly body: HTMLElement
}

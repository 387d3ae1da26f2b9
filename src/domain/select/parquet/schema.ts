/**
 * Turns a Parquet schema into its leaves: the columns that are stored, each with the way from a record to its values.
 * Throws SelectError. Source: the Parquet format, "Nested Types".
 */
import { parquetMetadata } from "hyparquet/src/metadata.js";
import { z } from "zod";
import { SelectError } from "../values/errors.ts";
import { damaged, tooLarge } from "./cursor.ts";

const DEPTH_MAX = 32;
/** The name of a group is compared once for each leaf below it. */
const NAME_CHARACTERS_MAX = 1024;

const ELEMENT = z.object({
  name: z.string(),
  type: z
    .enum(["BOOLEAN", "INT32", "INT64", "INT96", "FLOAT", "DOUBLE", "BYTE_ARRAY", "FIXED_LEN_BYTE_ARRAY"])
    .optional(),
  type_length: z.int().optional(),
  repetition_type: z.string().optional(),
  num_children: z.int().min(0).optional(),
  converted_type: z.string().optional(),
  scale: z.int().optional(),
  logical_type: z
    .object({
      type: z.string().optional(),
      scale: z.int().optional(),
      unit: z.string().optional(),
      isSigned: z.boolean().optional(),
    })
    .optional(),
});
export type Element = z.infer<typeof ELEMENT>;

/**
 * A step from a value into a part of it. The part is null if the definition level is below `defined`. A list or a map
 * is empty if the level is below `exists`, and gets a further element at the repetition level `repeats`.
 */
export type NestingStep =
  | { readonly kind: "member"; readonly name: string; readonly defined: number }
  | { readonly kind: "list" | "map"; readonly exists: number; readonly repeats: number; readonly defined: number };

export interface Leaf {
  /** Its position among the chunks of a row group. */
  readonly index: number;
  readonly element: Element;
  /** The first step is a member of the record. */
  readonly steps: readonly NestingStep[];
  /** The highest definition level and repetition level. */
  readonly defined: number;
  readonly repeats: number;
}

interface Node {
  readonly element: Element;
  readonly children: readonly Node[];
}

type Way = Pick<Leaf, "steps" | "defined" | "repeats">;

/**
 * Returns the leaf columns of a schema. `schema` is the footer's list of schema elements, which `skip` of thrift.ts has
 * measured.
 */
export function leavesOf(schema: Uint8Array): Leaf[] {
  const root = nodeOf(elementsOf(schema).values(), 0);
  if (root.children.length === 0) throw damaged("it has no columns");

  const leaves: Leaf[] = [];
  addMembers(root, { steps: [], defined: 0, repeats: 0 }, leaves);
  return leaves;
}

/** Returns the annotation of an element, such as "LIST" or "DECIMAL", in the new form or else in the old one. */
export function annotationOf(element: Element): string | undefined {
  return element.logical_type?.type ?? element.converted_type;
}

/**
 * Decodes the schema's elements. hyparquet decodes whole footers only, so it gets one with this schema and without row
 * groups.
 */
function elementsOf(schema: Uint8Array): Element[] {
  const listTwoFieldsOn = 0x29;
  const noStructs = 0x0c;
  const footer = Buffer.concat([Buffer.of(listTwoFieldsOn), schema, Buffer.of(listTwoFieldsOn, noStructs, 0)]);
  const tail = Buffer.from("....PAR1");
  tail.writeUInt32LE(footer.length);

  try {
    const file = new Uint8Array(Buffer.concat([footer, tail]));
    // Its search for geographic columns never ends if an element has a negative number of children.
    const { schema: elements } = parquetMetadata(file.buffer, { geoparquet: false });
    return elements.map((element) => ELEMENT.parse(element));
  } catch (cause) {
    throw damaged("its schema is not valid", cause);
  }
}

/** Builds a tree from elements in preorder. */
function nodeOf(elements: Iterator<Element, undefined>, depth: number): Node {
  if (depth > DEPTH_MAX) throw tooLarge(`its schema has more than ${DEPTH_MAX} levels`);

  const element = elements.next().value;
  if (element === undefined) throw damaged("its schema ends too early");
  if (element.name.length > NAME_CHARACTERS_MAX) {
    throw tooLarge(`a name has more than ${NAME_CHARACTERS_MAX} characters`);
  }

  const children: Node[] = [];
  while (children.length < (element.num_children ?? 0)) children.push(nodeOf(elements, depth + 1));
  return { element, children };
}

function addMembers({ children }: Node, way: Way, leaves: Leaf[]): void {
  const names = new Set(children.map(({ element }) => element.name));
  if (names.size < children.length) {
    throw new SelectError("AmbiguousFieldName", "The Parquet file has several columns of the same name.");
  }

  for (const child of children) addMember(child, child.element.name, way, leaves);
}

function addMember(node: Node, name: string, way: Way, leaves: Leaf[]): void {
  const defined = way.defined + Number(isOptional(node));
  const member = { steps: [...way.steps, { kind: "member", name, defined } as const], defined, repeats: way.repeats };

  addValue(node, isRepeated(node) ? intoElements(member, "list", false) : member, leaves);
}

function addValue(node: Node, way: Way, leaves: Leaf[]): void {
  const { element, children } = node;
  const [repeated] = children;
  if (repeated === undefined) {
    // A group without members has no column.
    if (element.type !== undefined) leaves.push({ index: leaves.length, element, ...way });
    return;
  }

  const annotation = children.length === 1 && isRepeated(repeated) ? annotationOf(element) : undefined;
  const isMap = annotation === "MAP" || annotation === "MAP_KEY_VALUE";
  if (isMap && hasPlainKey(repeated)) addMap(repeated, way, leaves);
  else if (isMap || annotation === "LIST") addList(node, repeated, way, leaves);
  else addMembers(node, way, leaves);
}

/**
 * Returns whether a map's key is a primitive value. Any other map is read as the list of its entries. A nested key
 * would become JSON text, and with maps as keys of maps its escapes would double at each level.
 */
function hasPlainKey({ children }: Node): boolean {
  return children.length === 2 && children[0]?.children.length === 0;
}

function addMap({ children }: Node, way: Way, leaves: Leaf[]): void {
  const entry = intoElements(way, "map", false);
  addMember(children[0] as Node, "key", entry, leaves);
  addMember(children[1] as Node, "value", entry, leaves);
}

/**
 * Adds the leaves of a list. The repeated node wraps the element. In the files of old writers, it is the element
 * itself.
 */
function addList(list: Node, repeated: Node, way: Way, leaves: Leaf[]): void {
  const [inner] = repeated.children;
  const hasOldName = ["array", `${list.element.name}_tuple`].includes(repeated.element.name);
  const isWrapper = inner !== undefined && repeated.children.length === 1 && !isRepeated(inner) && !hasOldName;

  if (isWrapper) addValue(inner, intoElements(way, "list", isOptional(inner)), leaves);
  else addValue(repeated, intoElements(way, "list", false), leaves);
}

function intoElements(way: Way, kind: "list" | "map", mayBeNull: boolean): Way {
  const exists = way.defined + 1;
  const defined = exists + Number(mayBeNull);
  const repeats = way.repeats + 1;
  return { steps: [...way.steps, { kind, exists, repeats, defined }], defined, repeats };
}

function isOptional({ element }: Node): boolean {
  return element.repetition_type === "OPTIONAL";
}

function isRepeated({ element }: Node): boolean {
  return element.repetition_type === "REPEATED";
}

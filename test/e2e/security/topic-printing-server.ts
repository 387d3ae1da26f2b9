/** A server that logs a sample request for each RpcTopic that it handles, so that a test knows their shapes. */
import { z } from "zod";
import { RpcTopic } from "#base/core/rpc-topic.ts";

function sampleOf(schema: z.core.JSONSchema._JSONSchema | undefined): unknown {
  if (typeof schema !== "object") return null;
  const { type, properties = {}, items, anyOf = schema.oneOf } = schema;
  if (schema.const !== undefined) return schema.const;
  if (schema.enum !== undefined) return schema.enum[0];
  if (anyOf !== undefined) return sampleOf(anyOf[0]);
  if (type === "array") return [items].flat().map(sampleOf);
  if (type === "object")
    return Object.fromEntries(Object.entries(properties).map(([name, one]) => [name, sampleOf(one)]));
  if (type === "boolean") return false;
  return type === "string" ? "" : 0;
}

const { handle } = RpcTopic.prototype;
RpcTopic.prototype.handle = function printing(...call) {
  const request = sampleOf(z.toJSONSchema(this.schemas.request, { io: "input", unrepresentable: "any" }));
  process.stdout.write(`${JSON.stringify({ event: "topic", topic: this.topic, request })}\n`);
  handle.apply(this, call);
};

await import("../../../src/main.ts");

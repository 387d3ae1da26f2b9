/** An archive that is imported `with { type: "file" }` is its path. */
declare module "*.zip" {
  const path: string;
  export default path;
}

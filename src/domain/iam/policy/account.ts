/** The account of a deployment, as policies and STS name it. */

/** The deployment's account as tools for AWS expect one, with twelve digits. No policy that MinIO stored names it. */
export const ACCOUNT_NUMBER = "743730000001";

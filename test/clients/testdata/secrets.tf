# The resources and data sources of Secrets Manager and Parameter Store that the manual's example leaves out.

variable "changed" {
  default = false
}

data "aws_caller_identity" "me" {}

locals {
  word    = var.changed ? "second" : "first"
  account = data.aws_caller_identity.me.account_id
  tags    = var.changed ? { team = "shop", stage = "live" } : { team = "payments", draft = "" }
  parameters = {
    for pair in setproduct(["String", "StringList", "SecureString"], ["Standard", "Advanced"]) :
    join("-", pair) => { type = pair[0], tier = pair[1] }
  }
}

resource "aws_secretsmanager_secret" "replicated" {
  name                    = "tofu/replicated"
  description             = local.word
  kms_key_id              = var.changed ? aws_kms_key.invoices.arn : null
  recovery_window_in_days = 0
  tags                    = local.tags
  replica {
    region = var.changed ? "eu-north-1" : "eu-west-1"
  }
}

resource "aws_secretsmanager_secret_version" "replicated" {
  secret_id     = aws_secretsmanager_secret.replicated.id
  secret_string = local.word
}

resource "aws_secretsmanager_secret_version" "binary" {
  secret_id      = aws_secretsmanager_secret.replicated.id
  secret_binary  = "AP+A"
  version_stages = [local.word]
  depends_on     = [aws_secretsmanager_secret_version.replicated]
}

resource "aws_secretsmanager_secret_policy" "replicated" {
  secret_arn          = aws_secretsmanager_secret.replicated.arn
  block_public_policy = true
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Sid       = local.word
      Effect    = "Allow"
      Principal = { AWS = "arn:aws:iam::${local.account}:root" }
      Action    = "secretsmanager:GetSecretValue"
      Resource  = "*"
    }]
  })
}

resource "aws_secretsmanager_secret" "rotated" {
  name                    = "tofu/rotated"
  recovery_window_in_days = 0
}

resource "aws_secretsmanager_secret_rotation" "rotated" {
  secret_id           = aws_secretsmanager_secret.rotated.id
  rotation_lambda_arn = "arn:aws:lambda:us-east-1:${local.account}:function:kmsd-random-password"
  rotation_rules {
    automatically_after_days = var.changed ? null : 30
    schedule_expression      = var.changed ? "cron(0 4 ? * SUN *)" : null
    duration                 = var.changed ? "2h" : null
  }
}

resource "aws_ssm_parameter" "each" {
  for_each    = local.parameters
  name        = "/tofu/each/${each.key}"
  type        = each.value.type
  tier        = each.value.tier
  value       = local.word
  description = var.changed ? null : "removed by the change"
  key_id      = var.changed && each.value.type == "SecureString" ? aws_kms_alias.invoices.name : null
  tags        = local.tags
}

resource "aws_ssm_parameter" "growing" {
  name            = "tofu-growing"
  type            = "String"
  tier            = "Intelligent-Tiering"
  insecure_value  = var.changed ? format("%05000d", 1) : "1"
  allowed_pattern = var.changed ? null : "^[0-9]$"
}

data "aws_secretsmanager_secret" "replicated" {
  name       = aws_secretsmanager_secret.replicated.name
  depends_on = [aws_secretsmanager_secret_policy.replicated]
}

data "aws_secretsmanager_secret_version" "replica" {
  region     = var.changed ? "eu-north-1" : "eu-west-1"
  secret_id  = aws_secretsmanager_secret.replicated.name
  depends_on = [aws_secretsmanager_secret_version.replicated]
}

data "aws_secretsmanager_secret_versions" "replicated" {
  secret_id  = aws_secretsmanager_secret.replicated.id
  depends_on = [aws_secretsmanager_secret_version.binary]
}

data "aws_secretsmanager_secret_rotation" "rotated" {
  secret_id = aws_secretsmanager_secret_rotation.rotated.secret_id
}

data "aws_secretsmanager_secrets" "all" {
  filter {
    name   = "name"
    values = ["tofu/"]
  }
  depends_on = [aws_secretsmanager_secret.replicated, aws_secretsmanager_secret.rotated]
}

data "aws_ssm_parameter" "secure" {
  name       = "/tofu/each/SecureString-Advanced"
  depends_on = [aws_ssm_parameter.each]
}

data "aws_ssm_parameters_by_path" "each" {
  path       = "/tofu/each"
  depends_on = [aws_ssm_parameter.each]
}

output "read" {
  value = nonsensitive(join(" ", [
    "description=${data.aws_secretsmanager_secret.replicated.description}",
    "policy=${jsondecode(data.aws_secretsmanager_secret.replicated.policy).Statement[0].Sid}",
    "replica=${data.aws_secretsmanager_secret_version.replica.secret_string}",
    "versions=${length(data.aws_secretsmanager_secret_versions.replicated.versions)}",
    "rotation=${data.aws_secretsmanager_secret_rotation.rotated.rotation_enabled}",
    "secrets=${join(",", data.aws_secretsmanager_secrets.all.names)}",
    "parameter=${data.aws_ssm_parameter.secure.value}:${data.aws_ssm_parameter.secure.version}",
    "path=${join(",", data.aws_ssm_parameters_by_path.each.values)}",
  ]))
}

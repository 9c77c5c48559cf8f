# What an application can look up with only --read-secrets and --read-parameters.

data "aws_secretsmanager_secret" "token" {
  name = "ci/token"
}

data "aws_secretsmanager_secret_version" "token" {
  secret_id = data.aws_secretsmanager_secret.token.id
}

data "aws_ssm_parameter" "token" {
  name = "/ci/token"
}

output "read" {
  value = nonsensitive("${data.aws_secretsmanager_secret_version.token.secret_string} ${data.aws_ssm_parameter.token.value}")
}

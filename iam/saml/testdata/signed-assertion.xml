<?xml version="1.0" encoding="UTF-8"?>
<samlp:Response xmlns:samlp="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" Version="2.0" ID="_r">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <samlp:Status><samlp:StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></samlp:Status>
  <saml:Assertion Version="2.0" ID="_a" IssueInstant="2026-11-24T12:00:00.123Z">
    <saml:Issuer>https://idp.example</saml:Issuer><ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#">
    <ds:SignedInfo>
      <ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/>
      <ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/>
      <ds:Reference URI="#_a">
        <ds:Transforms>
          <ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/>
          <ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"><ec:InclusiveNamespaces xmlns:ec="http://www.w3.org/2001/10/xml-exc-c14n#" PrefixList="xs"/></ds:Transform>
        </ds:Transforms>
        <ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/>
        <ds:DigestValue>kBS6gJV3FpSUcK+DwslNHNZIv7wAlSKLrzbpeFuSJR0=</ds:DigestValue>
      </ds:Reference>
    </ds:SignedInfo>
    <ds:SignatureValue>hB9PXQKfnq1sIENhTajgbd2FdbJpli5qU0cAJgA9mCoJUpRNhjwVuilyv4fak1bH
+Jt5hGc4BOjq/p/z06yzLvCAqDb/lC6kAi5RtTNVambaCQLFKKb53pg2sod9nAdU
+yJKk0pYPNDMJT0ORq+COGCfbnNyJsmZYLumosk92XhuhDGajnyNhJYrDXk2lyx5
sjegQcbErNYq0l0H4C0GrWpAJqP58v6lcZziIa/K8u9UVYa8usF2znkjSKDIYCh3
oXsAjtan3BV7iYeEyMnH+OiN/BzwVJ416Ei+eKq2JJwpS+CIbE0k00B+4vUit+xi
U9tJZBE/QREBvvHZODuzgQ==</ds:SignatureValue>
    <ds:KeyInfo><ds:X509Data>
<ds:X509Certificate>MIIDDTCCAfWgAwIBAgIUTvznddvhk/wrwdeohlplRwuXFlcwDQYJKoZIhvcNAQEL
BQAwFjEUMBIGA1UEAwwLaWRwLmV4YW1wbGUwHhcNMjYxMjI1MDg0NTMyWhcNMjYx
MjI2MDg0NTMyWjAWMRQwEgYDVQQDDAtpZHAuZXhhbXBsZTCCASIwDQYJKoZIhvcN
AQEBBQADggEPADCCAQoCggEBALkKZuPZfalnshOqRm4YhFtWpPsLO/ZCbqoNnxfR
hOr75pz2WmyzDLq5EXWyZ2oUhu314yiBbVH4uQdE6tfgIszE1jL6KJa9mJjysVuL
eks/meYBlO+mWpOgs55X/ew6T0+XjfRNTn6wXAOjVYYvZL/girbPl3SstG0w5EIL
yRJOAqBvpkZDSKUbz5Cd/7vhd3T6cXRI/YPsnIrfLh1kUYkHQiZcnuujnMzOM0Ky
C5EQRo2yIOc7pDlCL+63JFiElGH8E8V6UrVnafO6tiR7kBrY6GI7Gg5t3z1/FVj7
FkYB22YLmmtTawbh6P9m+TEzM9PM24LwaUupYyqBQdEmwaUCAwEAAaNTMFEwHQYD
VR0OBBYEFE3WgMmuvIq63A/Mh7ClOFAwZW3BMB8GA1UdIwQYMBaAFE3WgMmuvIq6
3A/Mh7ClOFAwZW3BMA8GA1UdEwEB/wQFMAMBAf8wDQYJKoZIhvcNAQELBQADggEB
AHSbFBl42qzXx/Ec+rANn2KVxL2dhICnojbxS3h4AvLfIISBG3Jy5YeSlRsCCJoZ
+i4ces0ru3UWTIj4XhK0+W27ZDq18m64YSWAt6K50xtx0aZqyFGVHdk610MoEowS
Y3MucyZZ6/6SBR7D60BK8+QjZP2ePoNcbUQmRe+6hfBaUHMWK8xbkM1mxNaDkhX7
zafjsfD4/W02UDfnb04OfokeSUkQBHXDv3jgRcAKLPDGP+L89OYCykqGetR3Z7S9
NMABdeWumiyDhIMddoehh/pGQCdjtaieZ53AAXEeGhXoSPI2werUUYVo0xsLBhj7
dTq+cxi0CaYTw1+q5gX/X0M=
</ds:X509Certificate>
</ds:X509Data></ds:KeyInfo>
  </ds:Signature>
    <saml:Subject>
      <saml:NameID>zoë &amp; <![CDATA[<co>]]></saml:NameID>
      <saml:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer">
        <saml:SubjectConfirmationData Recipient="https://eu-west-1.signin.aws.amazon.com/saml" NotOnOrAfter="2026-11-24T12:05:00.123Z"/>
      </saml:SubjectConfirmation>
    </saml:Subject>
    <saml:Conditions><saml:AudienceRestriction><saml:Audience>https://signin.aws.amazon.com/saml</saml:Audience></saml:AudienceRestriction></saml:Conditions>
    <saml:AttributeStatement>
      <saml:Attribute Name="urn:oid:1.3.6.1.4.1.5923.1.1.1.1">
        <saml:AttributeValue xsi:type="xs:string">staff</saml:AttributeValue>
        <saml:AttributeValue xsi:type="xs:string">member</saml:AttributeValue>
      </saml:Attribute>
    </saml:AttributeStatement>
  </saml:Assertion>
</samlp:Response>

<?xml version="1.0" encoding="UTF-8"?>
<EntitiesDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" xmlns:ds="http://www.w3.org/2000/09/xmldsig#" validUntil="2030-01-01T00:00:00Z">
  <EntityDescriptor entityID="https://idp.example">
    <IDPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">
      <KeyDescriptor><ds:KeyInfo><ds:X509Data><ds:X509Certificate>
        MIIDDTCCAfWgAwIBAgIUTvznddvhk/wrwdeohlplRwuXFlcwDQYJKoZIhvcNAQEL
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
      </ds:X509Certificate></ds:X509Data></ds:KeyInfo></KeyDescriptor>
    </IDPSSODescriptor>
  </EntityDescriptor>
</EntitiesDescriptor>
